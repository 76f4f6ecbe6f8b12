package org.pgregent.launcher.run;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Map;
import java.util.Optional;
import org.pgregent.core.agent.StatusBoard;
import org.pgregent.core.cluster.Json;
import org.pgregent.core.model.DynamicConfig;
import org.pgregent.core.model.PostgresView.DataDir;
import org.pgregent.host.AtomicFiles;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The copy of the dynamic configuration in the data directory, used at startup if the DCS has none. Not thread-safe.
 */
public final class DynamicConfigFile {

    private static final Logger LOG = LoggerFactory.getLogger(DynamicConfigFile.class);

    private final Path file;
    private Optional<Map<String, Object>> written = Optional.empty();

    public DynamicConfigFile(Path dataDir) {
        this.file = dataDir.resolve("patroni.dynamic.json");
    }

    public Optional<Map<String, Object>> load() {
        if (!Files.exists(file)) {
            return Optional.empty();
        }
        try {
            written = Json.object(Files.readString(file)).filter(document -> !document.isEmpty());
            if (written.isEmpty()) {
                LOG.warn("Ignoring the saved dynamic configuration {}: it is empty or not a JSON object", file);
            }
        } catch (IOException e) {
            LOG.warn("Ignoring the saved dynamic configuration {}: it cannot be read ({})", file, e.toString());
        }
        return written;
    }

    /**
     * Saves the configuration in effect if it changed and the data directory is valid. A failure is only logged,
     * because the running agent does not need the file.
     */
    void save(StatusBoard.Cycle cycle, DynamicConfig inEffect) {
        if (cycle.node()
                .runningTask()
                .filter(task -> task.kind().acceptsNoClients())
                .isPresent()) {
            // A clone or pg_rewind replaces the file with another server's, which may belong to another site.
            written = Optional.empty();
        }
        Optional<Map<String, Object>> now = cycle.cluster()
                .config()
                .filter(config -> !config.value().document().isEmpty())
                .map(config -> inEffect.document());
        if (now.isEmpty()
                || now.equals(written)
                || cycle.node().postgres().dataDir() != DataDir.PRESENT
                || cycle.node().runningTask().isPresent()) {
            return;
        }
        try {
            // Write without fsync, because the HA loop must not wait for a busy disk.
            AtomicFiles.writeUnsynced(file, Json.spaced(now.get()).getBytes(StandardCharsets.UTF_8));
        } catch (IOException e) {
            LOG.warn(
                    "Cannot save a copy of the dynamic configuration to {}; will retry at its next change: {}",
                    file,
                    e.toString());
        }
        // Treat the configuration as saved even after a failure, so that each change logs only one warning.
        written = now;
    }
}
