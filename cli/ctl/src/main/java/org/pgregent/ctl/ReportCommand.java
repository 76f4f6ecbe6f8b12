package org.pgregent.ctl;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Instant;
import java.time.ZoneId;
import java.time.format.DateTimeFormatter;
import java.util.Locale;
import java.util.Optional;
import org.pgregent.admin.model.AdminException;
import org.pgregent.admin.model.ReportWritten;
import org.pgregent.ctl.client.CtlException;
import org.pgregent.pg.process.DataDirectory;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

@Command(
        name = "report",
        description = {
            "Write one archive for a bug report, from all members that answer.",
            "",
            "It has their versions, health, events, decisions, configuration and the ends of their logs."
                    + " Secrets, commands and SQL text are left out;"
                    + " names and addresses are not. This needs the REST API's password."
        },
        footer = {"", "  regentctl report", "  regentctl report -o /tmp/failover.zip"})
final class ReportCommand extends AdminCommand {
    private static final DateTimeFormatter FILE_NAME = DateTimeFormatter.ofPattern(
                    "'pgregent-report-'yyyyMMdd-HHmmss'.zip'", Locale.ROOT)
            .withZone(ZoneId.systemDefault());

    @Parameters(paramLabel = "CLUSTER", arity = "0..1", description = CLUSTER)
    private Optional<String> name = Optional.empty();

    @Option(
            names = {"-o", "--output"},
            paramLabel = "FILE",
            description = "The new ZIP file. By default, it is named after the time, in the current directory.")
    private Optional<Path> output = Optional.empty();

    @Override
    Object perform() throws CtlException, AdminException, InterruptedException {
        Path file =
                output.orElseGet(() -> Path.of(FILE_NAME.format(Instant.now()))).toAbsolutePath();
        if (Files.exists(file)) {
            throw new CtlException(file + " exists: name a new file with -o");
        }
        try {
            ReportWritten written = adminDespiteOutage(name).writeReport(file);
            say("The report from " + String.join(", ", written.members()) + " is in " + file
                    + ". It names your machines, users and databases, so look through it before you publish it.");
            written.omissions().forEach(problem -> terminal().printError("Warning: " + problem.message()));
            return written;
        } catch (IOException e) {
            throw new CtlException(
                    file + " cannot be written (" + DataDirectory.reason(e) + "): name another file with -o", e);
        }
    }
}
