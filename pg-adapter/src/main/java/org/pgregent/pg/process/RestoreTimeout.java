package org.pgregent.pg.process;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Optional;
import org.pgregent.core.model.NumberKey;
import org.pgregent.core.model.PostgresSettings;
import org.pgregent.core.model.PostgresView;
import org.pgregent.core.model.Upstream;
import org.pgregent.host.Deadline;
import org.pgregent.host.ProcFs;
import org.pgregent.pg.process.AuxiliaryProcess.Kind;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Makes a hanging restore_command fail. A standby runs that command before it connects to a primary, and several
 * times during its promotion, so a repository that hangs would keep the cluster from committing.
 *
 * <p>PostgreSQL shuts down if the command dies of a signal. The command therefore runs in a shell that reports an
 * ordinary failure while a marker file exists. That also spares the following calls their wait. Thread-safe.
 */
public final class RestoreTimeout {
    private static final Logger LOG = LoggerFactory.getLogger(RestoreTimeout.class);

    private static final String MARKER = "pg_wal/pgregent.no-restore";
    private static final String FAIL_IF_MARKED = "test ! -e " + MARKER + " || exit 1; ";

    /**
     * How long restore_command is skipped after a timeout, so that the standby can connect to a primary or complete its
     * promotion.
     */
    private static final Duration BYPASS = Duration.ofSeconds(30);

    private static final Duration SCAN_INTERVAL = Duration.ofMillis(500);

    private final Path dataDir;
    private final PgProcess process;
    private final CommandTimer timer = new CommandTimer();
    private Deadline nextScan = Deadline.in(Duration.ZERO);
    private Optional<Upstream> upstream = Optional.empty();

    /**
     * When to delete the marker file. Initially that is at once, because the previous agent may have left the file
     * behind.
     */
    private Optional<Deadline> bypassEnd = Optional.of(Deadline.in(Duration.ZERO));

    /** The time limit doubles after each timeout, so that WAL that exists only in a slow archive is still restored. */
    private long timeoutMultiplier = 1;

    public RestoreTimeout(Path dataDir, PgProcess process) {
        this.dataDir = dataDir;
        this.process = process;
    }

    /**
     * Returns the time limit for restore_command. A standby cluster has no limit, because the last commits of its
     * source cluster may exist only in the archive.
     */
    public static Optional<Duration> of(PostgresSettings settings) {
        NumberKey key = NumberKey.RESTORE_COMMAND_TIMEOUT;
        long seconds = Math.min(key.in(settings.dynamic()), key.max());
        if (seconds <= 0 || settings.replication().standbyCluster().isPresent()) {
            return Optional.empty();
        }
        return Optional.of(Duration.ofSeconds(seconds));
    }

    /** Returns a restore_command that runs the given one, and that {@link #enforce} can make fail. */
    public static String wrap(String command) {
        if (command.isBlank() || isWrapped(command)) {
            return command;
        }
        return FAIL_IF_MARKED + "sh -c '" + command.replace("'", "'\\''") + "'; s=$?; " + FAIL_IF_MARKED + "exit $s";
    }

    public static boolean isWrapped(String command) {
        return command.contains(FAIL_IF_MARKED);
    }

    /** Call this with each observation of the server. The limit is empty if there is no command to watch. */
    public synchronized void enforce(PostgresView view, Optional<Duration> limit) {
        boolean promoting = limit.isPresent() && Files.exists(dataDir.resolve("promote"));
        if (view.isStreaming() || promoting || !view.upstream().equals(upstream)) {
            timeoutMultiplier = 1;
            upstream = view.upstream();
        }
        boolean mayRestore = !view.isStopped() && !view.isPrimary();
        try {
            endBypassIfDue(mayRestore);
            if (limit.isPresent() && mayRestore && !view.isStreaming() && nextScan.hasPassed()) {
                nextScan = Deadline.in(SCAN_INTERVAL);
                cancelIfOverdue(limit.get().multipliedBy(timeoutMultiplier));
            }
        } catch (IOException e) {
            LOG.warn("Cannot update {} to time out restore_command: {}", MARKER, DataDirectory.reason(e));
        }
    }

    private void endBypassIfDue(boolean mayRestore) throws IOException {
        if (bypassEnd.isEmpty()) {
            return;
        }
        if (bypassEnd.get().hasPassed() || !mayRestore) {
            if (Files.exists(dataDir.resolve(MARKER))) {
                Files.delete(dataDir.resolve(MARKER));
            }
            bypassEnd = Optional.empty();
        }
    }

    private void cancelIfOverdue(Duration limit) throws IOException {
        Optional<ProcessHandle> shell = find(Kind.STARTUP).flatMap(AuxiliaryProcess::command);
        if (!timer.isOverdue(shell, limit)
                || !isWrapped(ProcFs.title(shell.orElseThrow().pid()))) {
            return;
        }
        LOG.warn(
                "restore_command has not ended within {} s, so it is killed and skipped for {} s."
                        + " Repair the archive, or raise postgresql.restore_command_timeout",
                limit.toSeconds(),
                BYPASS.toSeconds());
        Files.write(dataDir.resolve(MARKER), new byte[0]);
        bypassEnd = Optional.of(Deadline.in(BYPASS));
        timeoutMultiplier *= 2;
        AuxiliaryProcess.killDescendants(shell.orElseThrow());
        // archive_cleanup_command uses the same archive, and a promotion can wait for the checkpointer.
        find(Kind.CHECKPOINTER).ifPresent(AuxiliaryProcess::killCommand);
    }

    private Optional<AuxiliaryProcess> find(Kind kind) {
        return process.postmaster().flatMap(postmaster -> AuxiliaryProcess.find(postmaster.pid(), kind));
    }
}
