package org.pgregent.launcher;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.pgregent.ctl.CtlReferenceTest;
import picocli.CommandLine;

/** Checks that docs/regent.md matches the command definitions. {@code bin/dev/write-reference} regenerates the file. */
class RegentReferenceTest {

    private static final Path FILE = Path.of("../../docs/regent.md");

    private static final String HEAD = """
            # regent

            This page is generated from the command definitions by `bin/dev/write-reference`; do not edit it.

            `regent` runs the agent, and sets up and maintains the machine that it runs on. To work with a running cluster, use
            [`regentctl`](ctl.md). [Getting started](getting-started.md) shows the commands in their order.

            ## Commands
            """;

    @Test
    void thePageIsUpToDate() throws IOException {
        CommandLine regent = new CommandLine(new Main());
        String now = HEAD
                + Stream.concat(Stream.of(regent), regent.getSubcommands().values().stream())
                        .filter(command ->
                                !command.getCommandSpec().usageMessage().hidden()
                                        && !command.getCommandName().matches("ctl|regentctl"))
                        .map(CtlReferenceTest::section)
                        .collect(Collectors.joining());
        if (Boolean.getBoolean("rewrite")) {
            Files.writeString(FILE, now);
        }
        assertThat(FILE)
                .content()
                .as("run bin/dev/write-reference and commit the difference")
                .isEqualTo(now);
    }
}
