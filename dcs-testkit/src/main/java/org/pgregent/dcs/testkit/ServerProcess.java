package org.pgregent.dcs.testkit;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.TimeUnit;
import java.util.stream.Stream;

/**
 * A server process started by a test, which can freeze, resume and kill it. It runs in its own session (setsid), so
 * signals to the test's process group do not reach it. Its output goes to a log file. {@link #close} kills it.
 */
public final class ServerProcess implements AutoCloseable {

    private final String name;
    private final Path log;
    private final Process process;

    private ServerProcess(String name, Path log, Process process) {
        this.name = name;
        this.log = log;
        this.process = process;
    }

    public static ServerProcess start(String name, Path directory, List<String> command) throws IOException {
        return start(name, directory, command, Map.of());
    }

    /**
     * Starts the command in the given directory, where it logs to {@code <name>.log}.
     *
     * @throws IOException if the program is not installed, so that the test fails instead of being skipped
     */
    public static ServerProcess start(
            String name, Path directory, List<String> command, Map<String, String> extraEnvironment)
            throws IOException {
        String program = command.get(0);
        if (!onPath(program)) {
            throw new IOException(
                    program + " is not installed; bin/test installs what the tests need, or install it manually");
        }
        Path log = directory.resolve(name + ".log");
        List<String> inOwnSession = new ArrayList<>(List.of("setsid"));
        inOwnSession.addAll(command);
        ProcessBuilder builder = new ProcessBuilder(inOwnSession)
                .directory(directory.toFile())
                .redirectErrorStream(true)
                .redirectOutput(ProcessBuilder.Redirect.appendTo(log.toFile()));
        builder.environment().putAll(extraEnvironment);
        return new ServerProcess(name, log, builder.start());
    }

    private static boolean onPath(String program) {
        if (program.contains("/")) {
            return Files.isExecutable(Path.of(program));
        }
        for (String directory : System.getenv().getOrDefault("PATH", "").split(":", -1)) {
            if (Files.isExecutable(Path.of(directory, program))) {
                return true;
            }
        }
        return false;
    }

    public long pid() {
        return process.pid();
    }

    public boolean alive() {
        return process.isAlive();
    }

    /** Returns the output that the server has written so far. */
    public String log() throws IOException {
        return Files.readString(log);
    }

    /** Suspends the server with SIGSTOP. It stops responding, but its connections stay open. */
    public void freeze() throws IOException, InterruptedException {
        signal("STOP");
        awaitStopped(pid());
    }

    /**
     * Waits until all threads of the process are stopped. On a busy machine SIGSTOP may take effect late, and until
     * then some threads still serve requests.
     */
    public static void awaitStopped(long pid) throws IOException, InterruptedException {
        long end = System.nanoTime() + TimeUnit.SECONDS.toNanos(60);
        while (!isStopped(pid)) {
            if (System.nanoTime() - end > 0) {
                throw new WaitTimedOut("process " + pid + " is still running 60 s after SIGSTOP");
            }
            TimeUnit.MILLISECONDS.sleep(5);
        }
    }

    private static boolean isStopped(long pid) throws IOException {
        try (Stream<Path> threads = Files.list(Path.of("/proc", Long.toString(pid), "task"))) {
            for (Path thread : threads.toList()) {
                // In /proc/PID/stat, the state follows the command name, which may contain any character but ends at
                // the last ')'.
                String stat = Files.readString(thread.resolve("stat"));
                if (stat.charAt(stat.lastIndexOf(')') + 2) != 'T') {
                    return false;
                }
            }
            return true;
        } catch (NoSuchFileException threadExited) {
            // A thread exited while its state was being read. Report "not stopped yet", so that the caller checks
            // again.
            return false;
        }
    }

    /** Resumes the server with SIGCONT after {@link #freeze}. */
    public void thaw() throws IOException, InterruptedException {
        signal("CONT");
    }

    /** Sends SIGKILL and waits until the process has exited. */
    public void kill() throws InterruptedException {
        process.destroyForcibly();
        if (!process.waitFor(30, TimeUnit.SECONDS)) {
            throw new WaitTimedOut(name + " did not exit within 30 s after SIGKILL");
        }
    }

    private void signal(String signal) throws IOException, InterruptedException {
        Process kill = new ProcessBuilder("kill", "-" + signal, Long.toString(pid()))
                .inheritIO()
                .start();
        if (kill.waitFor() != 0) {
            throw new IOException("kill -" + signal + " of " + name + " failed; the process may have exited");
        }
    }

    @Override
    public void close() {
        try {
            kill();
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
    }
}
