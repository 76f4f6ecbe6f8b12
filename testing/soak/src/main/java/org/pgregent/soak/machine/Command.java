package org.pgregent.soak.machine;

import java.io.IOException;
import java.io.OutputStream;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Stream;

/** A running program. Its methods block. */
public final class Command {
    private static final Duration TIMEOUT = Duration.ofMinutes(6);

    private final String title;
    private final Process process;
    private final Thread reader;
    private final List<String> lines = new CopyOnWriteArrayList<>();

    /** @param onLine receives each line of the output, on another thread */
    Command(String title, List<String> words, String input, Consumer<String> onLine) throws IOException {
        this.title = title;
        this.process = new ProcessBuilder(words).redirectErrorStream(true).start();
        this.reader = new Thread(() -> process.inputReader().lines().forEach(onLine.andThen(lines::add)));
        reader.setDaemon(true);
        reader.start();
        try (OutputStream in = process.getOutputStream()) {
            in.write(input.getBytes(StandardCharsets.UTF_8));
        }
    }

    /** Starts a script on the machine that runs the soak. It gets the arguments as $1, $2 and so on. */
    static Command onHost(String script, Object... arguments) throws IOException {
        List<String> words = new ArrayList<>(List.of("bash", "-ec", script, "soak"));
        Stream.of(arguments).map(Object::toString).forEach(words::add);
        return new Command(script, words, "", line -> {});
    }

    public boolean isRunning() {
        return reader.isAlive() || process.isAlive();
    }

    long pid() {
        return process.pid();
    }

    /** Returns what has been printed so far. */
    public String output() {
        return String.join("\n", lines);
    }

    /**
     * Waits for the exit code. A timeout throws a plain IOException instead of {@link CommandFailed}, because a command
     * may fail during a fault but must never hang.
     */
    public int exitCode() throws IOException, InterruptedException {
        if (!process.waitFor(TIMEOUT.toSeconds(), TimeUnit.SECONDS)) {
            throw hangs();
        }
        reader.join();
        return process.exitValue();
    }

    /** Returns the whole output, or throws {@link CommandFailed}. */
    public String succeeds() throws IOException, InterruptedException {
        if (exitCode() != 0) {
            throw new CommandFailed(title + " has exited with " + exitCode() + ":\n" + output());
        }
        return output();
    }

    /** Waits until the output has a match of the pattern, and returns its first group. */
    public String printed(String pattern) throws IOException, InterruptedException {
        Instant limit = Instant.now().plus(TIMEOUT);
        while (Instant.now().isBefore(limit)) {
            boolean ended = !isRunning();
            Matcher match = Pattern.compile(pattern).matcher(output());
            if (match.find()) {
                return match.group(1);
            }
            if (ended) {
                throw new CommandFailed(title + " has not printed " + pattern + ":\n" + output());
            }
            reader.join(100);
        }
        throw hangs();
    }

    private IOException hangs() {
        return new IOException(title + " still runs after " + TIMEOUT.toMinutes() + " minutes:\n" + output());
    }
}
