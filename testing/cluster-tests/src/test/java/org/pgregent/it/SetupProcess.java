package org.pgregent.it;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.io.OutputStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Callable;
import java.util.concurrent.TimeUnit;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.pgregent.dcs.testkit.WaitTimedOut;

/** A running command such as {@code regent init}, whose output a test reads while it waits. */
record SetupProcess(Process process, Path output) {

    private static final Duration TIMEOUT = Duration.ofMinutes(8);

    static SetupProcess start(Path directory, List<String> command, Map<String, String> environment, String input)
            throws IOException {
        Path output = Files.createTempFile(directory, "command-", ".log");
        ProcessBuilder builder =
                new ProcessBuilder(command).redirectErrorStream(true).redirectOutput(output.toFile());
        builder.environment().putAll(environment);
        Process process = builder.start();
        try (OutputStream in = process.getOutputStream()) {
            in.write(input.getBytes(StandardCharsets.UTF_8));
        }
        return new SetupProcess(process, output);
    }

    String text() throws IOException {
        return Files.readString(output);
    }

    /** Waits until the command has printed a match of the pattern, and returns it. */
    String awaitOutput(String pattern) throws Exception {
        Pattern wanted = Pattern.compile(pattern);
        await(pattern, () -> !process.isAlive() || wanted.matcher(text()).find());
        Matcher found = wanted.matcher(text());
        assertThat(found.find()).as("%s in: %s", pattern, text()).isTrue();
        return found.group();
    }

    String token() throws Exception {
        return awaitOutput("regent1-\\S+(?=\\n)");
    }

    String succeeds() throws Exception {
        return exitsWith(0);
    }

    String exitsWith(int code) throws Exception {
        assertThat(process.waitFor(TIMEOUT.toSeconds(), TimeUnit.SECONDS))
                .as("exit after: %s", text())
                .isTrue();
        assertThat(process.exitValue()).as(text()).isEqualTo(code);
        return text();
    }

    static void await(String what, Callable<Boolean> condition) throws Exception {
        long start = System.nanoTime();
        for (long attempt = start; !condition.call(); attempt = System.nanoTime()) {
            // An attempt often starts a JVM. Without a long pause, that would slow down the awaited work.
            Thread.sleep(Math.min(200 + (System.nanoTime() - attempt) / 500_000, 4000));
            if (System.nanoTime() - start > TIMEOUT.toNanos()) {
                throw new WaitTimedOut("timed out waiting for " + what);
            }
        }
    }
}
