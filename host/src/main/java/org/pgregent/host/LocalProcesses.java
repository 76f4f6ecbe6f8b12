package org.pgregent.host;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.DirectoryStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;

/** Finds and signals the processes that use a given directory, such as a demo cluster's temporary one. */
public final class LocalProcesses {

    private static final Path PROC = Path.of("/proc");

    /** The maximum number of attempts to kill leftover processes. High, because disk I/O can delay an exit. */
    private static final int KILL_ATTEMPTS = 300;

    private LocalProcesses() {}

    /** Sends SIGKILL to the postmaster of this data directory and to its children. */
    public static void killPostgres(Path dataDir) {
        postmaster(dataDir).ifPresent(postmaster -> {
            List<ProcessHandle> children = postmaster.descendants().toList();
            postmaster.destroyForcibly();
            children.forEach(ProcessHandle::destroyForcibly);
        });
    }

    /**
     * Kills the processes that use the directory. Postmasters get SIGQUIT first, because SIGKILL would leak their
     * shared memory.
     */
    public static void killAll(Path directory, List<Path> dataDirectories) throws IOException {
        for (Path dataDir : dataDirectories) {
            postmaster(dataDir).ifPresent(postmaster -> {
                try {
                    signal("QUIT", postmaster.pid());
                    if (!awaitExit(postmaster, Duration.ofSeconds(3))) {
                        postmaster.destroyForcibly();
                    }
                } catch (IOException e) {
                    postmaster.destroyForcibly();
                } catch (InterruptedException e) {
                    Thread.currentThread().interrupt();
                }
            });
        }
        for (int round = 0; round < KILL_ATTEMPTS; round++) {
            List<ProcessHandle> left =
                    of(directory).stream().filter(p -> isAlive(p.pid())).toList();
            if (left.isEmpty()) {
                return;
            }
            left.forEach(ProcessHandle::destroyForcibly);
            left.forEach(process -> awaitExit(process, Duration.ofMillis(200)));
        }
    }

    /** Returns false if the process is still running after the timeout or an interrupt. */
    private static boolean awaitExit(ProcessHandle process, Duration timeout) {
        long deadline = System.nanoTime() + timeout.toNanos();
        while (isAlive(process.pid())) {
            if (System.nanoTime() - deadline > 0 || Thread.currentThread().isInterrupted()) {
                return false;
            }
            LockSupport.parkNanos(TimeUnit.MILLISECONDS.toNanos(10));
        }
        return true;
    }

    /** Waits for a child process that is about to exit, and returns its exit code. An interrupt stays pending. */
    public static int exitCode(Process child) {
        boolean interrupted = false;
        while (child.isAlive()) {
            try {
                child.waitFor();
            } catch (InterruptedException e) {
                interrupted = true;
            }
        }
        if (interrupted) {
            Thread.currentThread().interrupt();
        }
        return child.exitValue();
    }

    /**
     * Returns the process in postmaster.pid if the data directory is its working directory or is on its command line.
     * Both are checked, because root in a container may be unable to read other users' working directories.
     */
    public static Optional<ProcessHandle> postmaster(Path dataDir) {
        try {
            String first =
                    Files.readAllLines(dataDir.resolve("postmaster.pid")).get(0).strip();
            return ProcessHandle.of(Long.parseLong(first))
                    .filter(process -> hasWorkingDirectoryIn(process.pid(), dataDir)
                            || title(process.pid()).contains(dataDir.toString()));
        } catch (IOException | IndexOutOfBoundsException | NumberFormatException notRunning) {
            return Optional.empty();
        }
    }

    /** Returns the processes whose working directory is inside the directory, or whose command line contains it. */
    public static List<ProcessHandle> of(Path directory) throws IOException {
        List<ProcessHandle> found = new ArrayList<>();
        try (DirectoryStream<Path> entries = Files.newDirectoryStream(PROC, "[0-9]*")) {
            for (Path entry : entries) {
                long pid = Long.parseLong(entry.getFileName().toString());
                if (pid != ProcessHandle.current().pid()
                        && (hasWorkingDirectoryIn(pid, directory) || commandLineMentions(pid, directory))) {
                    ProcessHandle.of(pid).ifPresent(found::add);
                }
            }
        }
        return found;
    }

    private static boolean hasWorkingDirectoryIn(long pid, Path directory) {
        try {
            return Files.readSymbolicLink(PROC.resolve(pid + "/cwd")).startsWith(directory);
        } catch (IOException | UnsupportedOperationException goneOrNotOurs) {
            return false;
        }
    }

    private static boolean commandLineMentions(long pid, Path directory) {
        return title(pid).contains(directory + "/");
    }

    /** Returns the command line or process title, or an empty string if the process has exited or is inaccessible. */
    public static String title(long pid) {
        try {
            return new String(Files.readAllBytes(PROC.resolve(pid + "/cmdline")), StandardCharsets.UTF_8);
        } catch (IOException goneOrNotOurs) {
            return "";
        }
    }

    /** Returns whether the process is running. A zombie counts as dead. */
    static boolean isAlive(long pid) {
        try {
            String stat = Files.readString(PROC.resolve(pid + "/stat"), StandardCharsets.ISO_8859_1);
            return "ZX".indexOf(stat.charAt(stat.lastIndexOf(')') + 2)) < 0;
        } catch (IOException gone) {
            return false;
        }
    }

    public static void signal(String signal, long pid) throws IOException, InterruptedException {
        new Subprocess(List.of("kill", "-" + signal, Long.toString(pid))).run(Deadline.in(Duration.ofMinutes(1)));
    }
}
