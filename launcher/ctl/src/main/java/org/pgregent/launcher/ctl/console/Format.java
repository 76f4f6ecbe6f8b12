package org.pgregent.launcher.ctl.console;

public enum Format {
    pretty,
    tsv,
    json,
    yaml,
    yml
}
