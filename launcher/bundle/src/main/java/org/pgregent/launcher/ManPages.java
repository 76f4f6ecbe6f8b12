package org.pgregent.launcher;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import org.pgregent.ctl.CtlMain;
import picocli.AutoComplete;
import picocli.CommandLine;

/** Generates the manual pages and bash completion scripts. The Debian package build runs this class. */
final class ManPages {

    private ManPages() {}

    /** The only argument is the output directory. */
    public static void main(String[] args) throws IOException {
        write(Path.of(args[0]), "regent", new CommandLine(new Main()));
        write(Path.of(args[0]), "regentctl", CtlMain.commandLine());
    }

    private static void write(Path directory, String name, CommandLine command) throws IOException {
        Files.createDirectories(directory);
        Files.writeString(directory.resolve(name + ".1"), ManPage.of(command));
        // Strip the generation date to keep the build reproducible.
        String completion = AutoComplete.bash(name, command).replaceAll("(?m)^# (Date|Generated).*\\R", "");
        Files.writeString(directory.resolve(name + ".bash"), completion);
    }
}
