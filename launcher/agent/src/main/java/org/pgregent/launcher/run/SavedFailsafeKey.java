package org.pgregent.launcher.run;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import org.pgregent.core.agent.StatusBoard;
import org.pgregent.core.cluster.ClusterLayout;
import org.pgregent.core.cluster.Json;
import org.pgregent.core.model.ClusterView;
import org.pgregent.core.model.FailsafeMap;
import org.pgregent.dcs.spi.DcsSnapshot;
import org.pgregent.dcs.spi.Version;
import org.pgregent.host.AtomicFiles;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * A local copy of the {@code /failsafe} key. An agent that starts during a DCS outage uses it to recognize the primary.
 */
final class SavedFailsafeKey {

    private static final Logger LOG = LoggerFactory.getLogger(SavedFailsafeKey.class);

    private final Path file;
    private FailsafeMap saved = FailsafeMap.EMPTY;

    SavedFailsafeKey(Path file) {
        this.file = file;
    }

    void save(StatusBoard.Cycle cycle) {
        FailsafeMap now = cycle.cluster().failsafeMap();
        if (now.apiUrls().isEmpty() || now.equals(saved)) {
            return;
        }
        saved = now;
        try {
            AtomicFiles.write(file, Json.spaced(now.apiUrls()), AtomicFiles.PRIVATE_FILE);
        } catch (IOException e) {
            LOG.warn(
                    "Cannot save the /failsafe key to {}, so do not restart this agent during a DCS outage: {}",
                    file,
                    e.toString());
        }
    }

    ClusterView read() {
        try {
            ClusterLayout layout = new ClusterLayout("/saved");
            DcsSnapshot.Entry key =
                    new DcsSnapshot.Entry(Files.readAllBytes(file), new Version("saved"), Optional.empty());
            return layout.parse(new DcsSnapshot(new TreeMap<>(Map.of(layout.failsafe(), key))), 0)
                    .unreachable("the DCS has not been read yet");
        } catch (IOException e) {
            // The file is missing on a new node. Such a node still accepts POST /failsafe if it is authenticated.
            LOG.debug("Cannot read the saved /failsafe key {}; the members are unknown until the DCS answers", file, e);
            return ClusterView.UNKNOWN;
        }
    }
}
