package org.pgregent.pg.process;

import java.time.Duration;
import java.util.Optional;
import java.util.OptionalLong;
import org.pgregent.core.port.PostgresException;
import org.pgregent.host.Deadline;
import org.pgregent.host.ProcFs;
import org.pgregent.pg.process.AuxiliaryProcess.Kind;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Limits how long one fast shutdown waits for the WAL archive. After its shutdown checkpoint, PostgreSQL tries to
 * archive all remaining WAL, while no client can write. A file that it does not get to keeps its .ready mark, and is
 * archived later. The WAL senders are never disturbed, because the standbys need the checkpoint. Not thread-safe.
 */
final class ShutdownArchiving {
    private static final Logger LOG = LoggerFactory.getLogger(ShutdownArchiving.class);

    /** For how long after the checkpoint the archiver may begin further files. */
    private static final Duration LAST_FILE = Duration.ofSeconds(3);

    /** The time limit for commands that are safe to kill: pgBackRest and archive_cleanup_command. */
    private static final Duration COMMAND = Duration.ofSeconds(4);

    /**
     * The time limit for an archive_command other than pgBackRest. It is longer, because killing such a command could
     * leave half a file in the archive.
     */
    private static final Duration UNKNOWN_COMMAND = Duration.ofSeconds(20);

    private final long postmaster;
    private final ControlData controlData;
    private final CommandTimer archiving = new CommandTimer();
    private final CommandTimer cleanup = new CommandTimer();
    private OptionalLong checkpointNanos = OptionalLong.empty();

    ShutdownArchiving(long postmaster, ControlData controlData) {
        this.postmaster = postmaster;
        this.controlData = controlData;
    }

    /** Call this repeatedly while the postmaster shuts down. */
    void limit(Deadline deadline) throws InterruptedException {
        AuxiliaryProcess.find(postmaster, Kind.CHECKPOINTER).ifPresent(this::limitCleanup);
        Optional<AuxiliaryProcess> archiver = AuxiliaryProcess.find(postmaster, Kind.ARCHIVER);
        if (archiver.isEmpty()) {
            return;
        }
        if (checkpointNanos.isEmpty() && isCheckpointWritten(deadline)) {
            checkpointNanos = OptionalLong.of(System.nanoTime());
        }
        if (checkpointNanos.isPresent()) {
            limitArchiver(archiver.get(), Duration.ofNanos(System.nanoTime() - checkpointNanos.getAsLong()));
        }
    }

    private void limitCleanup(AuxiliaryProcess checkpointer) {
        if (cleanup.isOverdue(checkpointer.command(), COMMAND)) {
            LOG.warn("Killing archive_cleanup_command, because it holds up the shutdown");
            checkpointer.killCommand();
        }
    }

    private void limitArchiver(AuxiliaryProcess archiver, Duration sinceCheckpoint) {
        if (sinceCheckpoint.compareTo(LAST_FILE) >= 0) {
            // After SIGTERM, the archiver completes its present file and begins no other.
            archiver.handle().destroy();
        }
        Optional<ProcessHandle> command = archiver.command();
        boolean isUnknown = command.filter(shell -> !ProcFs.title(shell.pid()).contains(" archive-push "))
                .isPresent();
        Duration limit = isUnknown ? UNKNOWN_COMMAND : COMMAND;
        if (archiving.isOverdue(command, limit)) {
            LOG.warn("Killing archive_command, because it holds up the shutdown. The WAL is kept and archived later");
            archiver.killCommand();
        }
        // As a last resort, kill the archiver itself, where an archive_library may hang. The postmaster then terminates
        // all its processes, so the WAL senders must have finished first.
        if (sinceCheckpoint.compareTo(LAST_FILE.plus(limit).plusSeconds(1)) >= 0 && !hasWalSender()) {
            LOG.warn("Killing the archiver, because it holds up the shutdown. The WAL is kept and archived later");
            archiver.killCommand();
            archiver.handle().destroyForcibly();
        }
    }

    private boolean hasWalSender() {
        return AuxiliaryProcess.childrenOf(postmaster).stream()
                .anyMatch(child -> StalledSenders.isSender(ProcFs.title(child.pid())));
    }

    private boolean isCheckpointWritten(Deadline deadline) throws InterruptedException {
        try {
            return controlData.read(deadline).cleanlyShutDown();
        } catch (PostgresException e) {
            LOG.debug("Cannot tell whether the shutdown checkpoint is written, so the archiver may go on", e);
            return false;
        }
    }
}
