package org.pgregent.launcher.run;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Optional;
import org.pgregent.core.agent.StatusBoard;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Saves the ID of the postmaster that this agent manages, so that a restarted agent stops only that server. */
final class ManagedPostmaster {

    private static final Logger LOG = LoggerFactory.getLogger(ManagedPostmaster.class);

    private final Path file;
    private Optional<String> saved = Optional.empty();

    ManagedPostmaster(Path file) {
        this.file = file;
    }

    void save(StatusBoard.Cycle cycle) {
        Optional<String> now = cycle.node().postgres().postmasterId();
        if (now.isEmpty() || now.equals(saved)) {
            return;
        }
        try {
            Files.writeString(file, now.get());
            saved = now;
        } catch (IOException e) {
            LOG.warn(
                    "Cannot write {}, so an agent restarted during a DCS outage would not supervise PostgreSQL: {}",
                    file,
                    e.toString());
        }
    }

    boolean matches(Optional<String> postmasterId) {
        try {
            return postmasterId.isPresent()
                    && Files.exists(file)
                    && Files.readString(file).equals(postmasterId.get());
        } catch (IOException e) {
            LOG.warn(
                    "Cannot read the saved postmaster ID in {}."
                            + " The running PostgreSQL may not be this agent's, so it is not stopped: {}",
                    file,
                    e.toString());
            return false;
        }
    }

    /**
     * Deletes the saved postmaster ID if the agent exits in maintenance mode, so that the next agent does not stop this
     * PostgreSQL. The server is meant to keep running, and Patroni may take it over.
     */
    void forgetIfPaused(Optional<StatusBoard.Cycle> last) {
        if (!last.map(cycle -> cycle.settings().paused()).orElse(false)) {
            return;
        }
        try {
            Files.deleteIfExists(file);
        } catch (IOException e) {
            LOG.warn(
                    "Cannot delete {}; delete it manually, or the next agent may stop PostgreSQL at startup: {}",
                    file,
                    e.toString());
        }
    }
}
