package org.pgregent.ctl.console;

public enum Format {
    pretty,
    tsv,
    json,
    yaml,
    yml
}
