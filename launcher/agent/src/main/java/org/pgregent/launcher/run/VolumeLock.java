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
import org.pgregent.launcher.config.ConfigException;
import org.pgregent.launcher.config.StateFolder;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Keeps two pods from using one data folder. After a forced deletion the new pod starts while the old one still runs, and
 * postmaster.pid does not protect across containers.
 *
 * <p>{@link NodeLock} is not enough: it ends with the agent, and it is not on the volume if the data folder is the mount point. No
 * lock file can lie in the data folder, because initdb wants it empty. So a shell holds a lock on a folder itself, which Java
 * cannot do, until the agent and its PostgreSQL have both ended.
 */
final class VolumeLock implements AutoCloseable {

    /**
     * The lock is taken exclusively and then kept shared. An agent that sees the running postmaster is in its container, and shares
     * the lock with the shell of the former agent.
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
    private static final int TAKEN = 75;
    private static final Duration FORMER_POD_ENDS = Duration.ofSeconds(30);
    private static final Duration POLL = Duration.ofMillis(50);

    private final Optional<Process> holder;

    private VolumeLock(Optional<Process> holder) {
        this.holder = holder;
    }

    private static boolean isInAPod() {
        return System.getenv("KUBERNETES_SERVICE_HOST") != null;
    }

    /**
     * Pauses, and tells whether to try a lock again that was taken. In a pod the agent waits for the former pod's end. If it ended
     * instead, the kubelet would start it again only after 10 s or more, and the cluster might have no primary meanwhile.
     */
    static BooleanSupplier patience(BooleanSupplier cancelled) {
        long end = System.nanoTime() + FORMER_POD_ENDS.toNanos();
        AtomicBoolean said = new AtomicBoolean();
        return () -> {
            if (!isInAPod() || cancelled.getAsBoolean() || System.nanoTime() - end > 0) {
                return false;
            }
            if (!said.getAndSet(true)) {
                LOG.info(
                        "another container uses the volume: waiting up to {} s for its end",
                        FORMER_POD_ENDS.toSeconds());
            }
            LockSupport.parkNanos(POLL.toNanos());
            return true;
        };
    }

    /** Outside Kubernetes it locks nothing, because an open folder would keep a person from unmounting the disk. */
    static VolumeLock inAPod(Path dataDir, Path stateDir, BooleanSupplier tryAgain) throws ConfigException {
        if (!isInAPod()) {
            return new VolumeLock(Optional.empty());
        }
        // A data folder that is no mount point may be renamed or deleted, and its lock with it.
        return take(StateFolder.isMountPoint(dataDir) ? dataDir : stateDir, dataDir, tryAgain);
    }

    /** @param tryAgain is asked after each second in which the lock on {@code folder} was taken */
    static VolumeLock take(Path folder, Path dataDir, BooleanSupplier tryAgain) throws ConfigException {
        do {
            Optional<Process> shell = lockingShell(folder, dataDir);
            if (shell.isPresent()) {
                return new VolumeLock(shell);
            }
        } while (tryAgain.getAsBoolean());
        throw new ConfigException("another container uses postgresql.data_dir " + dataDir
                + ": this agent can start when that one has ended");
    }

    /** Empty if the lock is taken. */
    private static Optional<Process> lockingShell(Path folder, Path dataDir) throws ConfigException {
        try {
            Process shell = new ProcessBuilder(
                            "setsid",
                            "sh",
                            "-c",
                            SCRIPT,
                            "volume-lock",
                            folder.toAbsolutePath().toString(),
                            dataDir.toAbsolutePath().toString())
                    .directory(new File("/"))
                    .redirectErrorStream(true)
                    .start();
            String answer = shell.inputReader(StandardCharsets.UTF_8).readLine();
            if ("locked".equals(answer)) {
                return Optional.of(shell);
            }
            shell.getOutputStream().close();
            if (shell.onExit().join().exitValue() == TAKEN) {
                return Optional.empty();
            }
            throw new ConfigException("cannot lock " + folder + ": " + answer);
        } catch (IOException e) {
            throw new ConfigException("cannot lock " + folder + ": " + e.getMessage());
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
