package org.pgregent.pg.process;

import java.io.BufferedReader;
import java.io.File;
import java.io.IOException;
import java.io.InputStreamReader;
import java.io.OutputStream;
import java.io.UncheckedIOException;
import java.lang.ProcessBuilder.Redirect;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import org.pgregent.core.port.PostgresException;
import org.pgregent.host.ChildEnvironment;
import org.pgregent.host.Deadline;
import org.pgregent.host.ProcFs;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Runs external programs and waits for them to exit. Each program runs in its own session, so that on timeout or
 * interrupt it can be killed together with all processes that it started.
 */
public final class Commands {

    private static final int LINES_KEPT = 400;
    private static final int LINES_IN_MESSAGE = 6;
    private static final int OUTPUT_STEPS = 10;
    private static final int OUTPUT_STEP_MILLIS = 100;
    private static final File NOTHING = new File("/dev/null");
    private static final Logger LOG = LoggerFactory.getLogger(Commands.class);

    /** How long to wait for a killed process, which exits at once unless it is blocked on a hung disk. */
    private static final Duration KILL_TIMEOUT = Duration.ofSeconds(10);

    public static final Map<String, String> C_LOCALE = Map.of("LC_ALL", "C", "LANG", "C");

    private Commands() {}

    /** The exit code of a program and the last lines of its combined standard output and standard error. */
    public record Result(String program, int exitCode, List<String> lines) {

        public boolean isSuccess() {
            return exitCode == 0;
        }

        public Result orThrow() throws PostgresException {
            if (!isSuccess()) {
                throw new PostgresException(program + " failed with exit code " + exitCode + ": " + outputTail());
            }
            return this;
        }

        public String outputTail() {
            List<String> last = lines.subList(Math.max(0, lines.size() - LINES_IN_MESSAGE), lines.size());
            return last.isEmpty() ? "(no output)" : String.join(" | ", last);
        }
    }

    public static Result run(List<String> command, Map<String, String> environment, Deadline deadline)
            throws PostgresException, InterruptedException {
        return run(command, environment, deadline, line -> {});
    }

    /** Runs a program and passes each line of its output to {@code onLine}, which is called on another thread. */
    public static Result run(
            List<String> command, Map<String, String> environment, Deadline deadline, Consumer<String> onLine)
            throws PostgresException, InterruptedException {
        return run(command, environment, "", deadline, onLine);
    }

    /** Runs a program with {@code input} on standard input, which must fit the pipe buffer (a few kilobytes). */
    public static Result run(
            List<String> command,
            Map<String, String> environment,
            String input,
            Deadline deadline,
            Consumer<String> onLine)
            throws PostgresException, InterruptedException {
        return run(command, environment, input, deadline, onLine, true);
    }

    /** Runs a program that leaves no child process. That saves a scan of /proc, which is slow with many backends. */
    public static Result runChildless(List<String> command, Deadline deadline)
            throws PostgresException, InterruptedException {
        return run(command, C_LOCALE, "", deadline, line -> {}, false);
    }

    private static Result run(
            List<String> command,
            Map<String, String> environment,
            String input,
            Deadline deadline,
            Consumer<String> onLine,
            boolean mayLeaveChildren)
            throws PostgresException, InterruptedException {
        String name = programOf(command);
        if (Thread.interrupted()) {
            throw new InterruptedException("interrupted before " + name + " was started");
        }
        List<String> inOwnSession = new ArrayList<>(List.of("setsid"));
        inOwnSession.addAll(command);
        ProcessBuilder builder = new ProcessBuilder(inOwnSession)
                .redirectErrorStream(true)
                .redirectInput(input.isEmpty() ? Redirect.from(NOTHING) : Redirect.PIPE);
        ChildEnvironment.clean(builder.environment());
        builder.environment().putAll(environment);
        Process process;
        try {
            process = builder.start();
        } catch (IOException e) {
            throw new PostgresException("cannot run " + command.get(0) + ": " + e.getMessage(), e);
        }
        Output output = new Output(process, onLine);
        output.start();
        try {
            if (!input.isEmpty()) {
                writeInput(process, name, input);
            }
            if (!process.waitFor(deadline.leftMillis(), TimeUnit.MILLISECONDS)) {
                throw new PostgresException(name + " timed out and was killed; its last output: "
                        + new Result(name, -1, output.lines()).outputTail());
            }
            // Wait only briefly for the remaining output, because a surviving child may keep the pipe open. Several
            // short waits are used so that a suspension of this JVM cannot use up the whole time.
            for (int step = 0; step < OUTPUT_STEPS && output.isAlive(); step++) {
                output.join(OUTPUT_STEP_MILLIS);
            }
            return new Result(name, process.exitValue(), output.lines());
        } finally {
            if (mayLeaveChildren || process.isAlive()) {
                killSessionAndWait(process);
            }
        }
    }

    /** Returns the name for messages. setpriv and env only prepare the start of the program after their "--". */
    private static String programOf(List<String> command) {
        String first = Path.of(command.get(0)).getFileName().toString();
        int next = command.indexOf("--") + 1;
        boolean wraps = Set.of("setpriv", "env").contains(first) && next > 0 && next < command.size();
        return wraps ? programOf(command.subList(next, command.size())) : first;
    }

    private static void writeInput(Process process, String name, String input) throws PostgresException {
        try (OutputStream in = process.getOutputStream()) {
            in.write(input.getBytes(StandardCharsets.UTF_8));
        } catch (IOException e) {
            throw new PostgresException(name + " did not read its input: " + e.getMessage(), e);
        }
    }

    static void killSessionAndWait(Process process) {
        boolean interrupted = false;
        Deadline deadline = Deadline.in(KILL_TIMEOUT);
        while (!killSession(process)) {
            if (deadline.hasPassed()) {
                LOG.warn(
                        "Process {} or one of its children has not exited after SIGKILL; check for a hung disk",
                        process.pid());
                break;
            }
            try {
                Thread.sleep(10);
            } catch (InterruptedException e) {
                // Keep waiting despite the interrupt: killed processes exit soon, and none may be left behind.
                interrupted = true;
            }
        }
        if (interrupted) {
            Thread.currentThread().interrupt();
        }
    }

    private static boolean killSession(Process process) {
        boolean done = true;
        try {
            for (ProcFs.Stat stat : ProcFs.all()) {
                if (stat.session() == process.pid()) {
                    ProcessHandle.of(stat.pid()).ifPresent(ProcessHandle::destroyForcibly);
                    done = false;
                }
            }
        } catch (UncheckedIOException e) {
            LOG.debug("Cannot list the remaining child processes of process {}", process.pid(), e);
            done = false;
        }
        if (process.isAlive()) {
            process.destroyForcibly();
            done = false;
        }
        return done;
    }

    private static final class Output extends Thread {

        private final Process process;
        private final Consumer<String> onLine;
        private final Deque<String> kept = new ArrayDeque<>();

        Output(Process process, Consumer<String> onLine) {
            super("output of " + process.pid());
            setDaemon(true);
            this.process = process;
            this.onLine = onLine;
        }

        @Override
        public void run() {
            try (BufferedReader reader =
                    new BufferedReader(new InputStreamReader(process.getInputStream(), StandardCharsets.UTF_8))) {
                for (String line = reader.readLine(); line != null; line = reader.readLine()) {
                    keep(line);
                    onLine.accept(line);
                }
            } catch (IOException closed) {
                keep("(the rest of the output was lost: " + closed.getMessage() + ")");
            }
        }

        private synchronized void keep(String line) {
            kept.add(line);
            if (kept.size() > LINES_KEPT) {
                kept.remove();
            }
        }

        synchronized List<String> lines() {
            return List.copyOf(kept);
        }
    }
}
