package org.pgregent.it;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.TimeUnit;
import org.pgregent.launcher.demo.DemoNode;

/** Runs {@code regentctl} as a separate process. */
final class CtlProgram {

    record Result(int exit, String stdout, String stderr) {}

    private CtlProgram() {}

    /** Runs {@code regentctl} with the node's configuration file, so that it connects to the DCS. */
    static Result viaDcs(DemoNode node, String input, String... arguments) throws IOException, InterruptedException {
        return run(List.of("-c", node.configFile().toString()), input, arguments);
    }

    /**
     * Runs {@code regentctl} with the given standard input and arguments, and returns its exit code and output.
     *
     * @param connectionOptions the options that specify how to connect to the cluster
     */
    static Result run(List<String> connectionOptions, String input, String... arguments)
            throws IOException, InterruptedException {
        return run(Map.of(), connectionOptions, input, arguments);
    }

    static Result run(
            Map<String, String> environment, List<String> connectionOptions, String input, String... arguments)
            throws IOException, InterruptedException {
        List<String> command =
                new ArrayList<>(List.of(BuildArtifacts.command("regentctl").toString()));
        command.addAll(connectionOptions);
        command.addAll(List.of(arguments));
        Path out = Files.createTempFile("ctl-", ".out");
        Path err = Files.createTempFile("ctl-", ".err");
        try {
            ProcessBuilder builder = new ProcessBuilder(command);
            builder.environment().putAll(environment);
            Process process = builder.redirectOutput(out.toFile())
                    .redirectError(err.toFile())
                    .start();
            try (var typed = process.getOutputStream()) {
                typed.write(input.getBytes(StandardCharsets.UTF_8));
            }
            assertThat(process.waitFor(ClusterHarness.WAIT_TIMEOUT.toSeconds(), TimeUnit.SECONDS))
                    .as(String.join(" ", arguments) + " exits")
                    .isTrue();
            return new Result(process.exitValue(), Files.readString(out), Files.readString(err));
        } finally {
            Files.delete(out);
            Files.delete(err);
        }
    }
}
