package org.pgregent.launcher.run;

import java.io.File;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Optional;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.locks.LockSupport;
import java.util.function.BooleanSupplier;
import org.pgregent.config.schema.ConfigException;
import org.pgregent.host.DiskSpace;
import org.pgregent.host.LocalProcesses;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Prevents two pods from using one data directory. A force-deleted pod may still run when its replacement starts, and
 * postmaster.pid does not work across containers.
 *
 * <p>{@link NodeLock} is released when the agent exits, and its file may be outside the shared volume. A lock file in
 * the data directory would break initdb. This class therefore locks a directory. Java cannot do that, so a shell
 * process holds the lock (flock) until both the agent and PostgreSQL have exited.
 */
final class VolumeLock implements AutoCloseable {

    /**
     * The shell script that holds the lock. It takes an exclusive flock, which fails if another pod has the lock, and
     * downgrades it to shared. After an agent restart with PostgreSQL still running, it takes only the shared lock.
     */
    private static final String SCRIPT = """
            data=$2
            runs() { { read -r pid <"$data/postmaster.pid"; } 2>/dev/null && [ "/proc/$pid/cwd" -ef "$data" ]; }
            exec 9<"$1"
            runs || flock --exclusive --wait 1 --conflict-exit-code 75 9 || exit
            flock --shared 9 || exit
            echo locked
            read -r nothing
            while runs; do sleep 0.5; done
            """;

    private static final Logger LOG = LoggerFactory.getLogger(VolumeLock.class);
    private static final int EXIT_LOCK_BUSY = 75;
    private static final Duration PREVIOUS_POD_TIMEOUT = Duration.ofSeconds(30);
    private static final Duration POLL = Duration.ofMillis(50);

    private final Optional<Process> holder;

    private VolumeLock(Optional<Process> holder) {
        this.holder = holder;
    }

    private static boolean isInAPod() {
        return System.getenv("KUBERNETES_SERVICE_HOST") != null;
    }

    /**
     * In a pod, waits for a busy lock until the previous pod has terminated. If the agent exited instead, the kubelet
     * would delay its restart by 10 s or more, possibly leaving the cluster without a primary.
     */
    static BooleanSupplier retryPolicy(BooleanSupplier cancelled) {
        long deadline = System.nanoTime() + PREVIOUS_POD_TIMEOUT.toNanos();
        AtomicBoolean logged = new AtomicBoolean();
        return () -> {
            if (!isInAPod() || cancelled.getAsBoolean() || System.nanoTime() - deadline > 0) {
                return false;
            }
            if (!logged.getAndSet(true)) {
                LOG.info(
                        "Another container is using the volume; waiting up to {} s for it to terminate",
                        PREVIOUS_POD_TIMEOUT.toSeconds());
            }
            LockSupport.parkNanos(POLL.toNanos());
            return true;
        };
    }

    /** Acquires the lock, but only in Kubernetes: on a normal host it would prevent unmounting the disk. */
    static VolumeLock acquireIfInPod(Path dataDir, Path stateDir, BooleanSupplier tryAgain) throws ConfigException {
        if (!isInAPod()) {
            return new VolumeLock(Optional.empty());
        }
        // A lock on a directory is useless once the directory is renamed or deleted. That cannot happen to a mount
        // point, so lock the data directory if it is one, and the state directory otherwise.
        return acquire(DiskSpace.isMountPoint(dataDir) ? dataDir : stateDir, dataDir, tryAgain);
    }

    /**
     * Locks the directory. While another process holds the lock, {@code tryAgain} decides once per second whether to
     * retry.
     */
    static VolumeLock acquire(Path directory, Path dataDir, BooleanSupplier tryAgain) throws ConfigException {
        do {
            Optional<Process> shell = lockingShell(directory, dataDir);
            if (shell.isPresent()) {
                return new VolumeLock(shell);
            }
        } while (tryAgain.getAsBoolean());
        throw new ConfigException("another container uses postgresql.data_dir " + dataDir
                + ": this agent can start after that container has terminated");
    }

    /** Starts the shell that holds the lock. Returns empty if another process holds it. */
    private static Optional<Process> lockingShell(Path directory, Path dataDir) throws ConfigException {
        try {
            Process shell = new ProcessBuilder(
                            "setsid",
                            "sh",
                            "-c",
                            SCRIPT,
                            "volume-lock",
                            directory.toAbsolutePath().toString(),
                            dataDir.toAbsolutePath().toString())
                    .directory(new File("/"))
                    .redirectErrorStream(true)
                    .start();
            String answer = shell.inputReader(StandardCharsets.UTF_8).readLine();
            if ("locked".equals(answer)) {
                return Optional.of(shell);
            }
            shell.getOutputStream().close();
            if (LocalProcesses.exitCode(shell) == EXIT_LOCK_BUSY) {
                return Optional.empty();
            }
            throw new ConfigException("cannot lock " + directory + ": " + answer);
        } catch (IOException e) {
            throw new ConfigException("cannot lock " + directory + ": " + e.getMessage());
        }
    }

    @Override
    public void close() {
        try {
            if (holder.isPresent()) {
                holder.get().getOutputStream().close();
            }
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }
}
