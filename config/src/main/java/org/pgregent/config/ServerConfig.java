package org.pgregent.config;

import java.nio.file.Path;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.function.BooleanSupplier;
import java.util.function.Consumer;
import org.pgregent.core.agent.StatusBoard;
import org.pgregent.core.model.DynamicConfig;
import org.pgregent.pg.config.PgConfig;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Merges the local and the dynamic PostgreSQL settings and applies the result. Both the reload thread and the HA cycle
 * call this class, so no method may block.
 */
public final class ServerConfig {

    private static final Logger LOG = LoggerFactory.getLogger(ServerConfig.class);

    private final Consumer<PgConfig> server;
    private final BooleanSupplier listens;
    private final Consumer<LauncherConfig> published;
    private final Map<String, Object> atStart;
    private Map<String, Object> reloadable;
    private Map<String, Object> pendingRestart;
    private LauncherConfig local;
    private LauncherConfig effective;
    private boolean toPublish;

    /**
     * @param known the dynamic configuration with which the PostgreSQL adapter was created
     * @param server applies changed settings to the PostgreSQL adapter
     * @param listens whether PostgreSQL listens on the currently configured address
     * @param published publishes the address of PostgreSQL to other nodes
     */
    public ServerConfig(
            LauncherConfig local,
            DynamicConfig known,
            Consumer<PgConfig> server,
            BooleanSupplier listens,
            Consumer<LauncherConfig> published) {
        this.local = local;
        this.effective = ClusterWideDefaults.applyTo(local, ClusterWideDefaults.all(known.section("postgresql")));
        this.atStart = ClusterWideDefaults.restartOnly(known.section("postgresql"));
        atStart.keySet().removeIf(this::isSetLocally);
        this.pendingRestart = atStart;
        this.reloadable = ClusterWideDefaults.reloadable(known.section("postgresql"));
        this.server = server;
        this.listens = listens;
        this.published = published;
    }

    public synchronized void local(LauncherConfig next) {
        local = next;
        apply();
    }

    /** Returns the local configuration as of the last reload. */
    public synchronized Map<String, Object> localValues() {
        return local.document().values();
    }

    /** Applies the dynamic configuration. Runs on the agent thread in each HA cycle, before the cycle's actions. */
    public void onCycle(StatusBoard.Cycle cycle) {
        applyDynamic(cycle.settings().postgres().dynamic());
    }

    synchronized void applyDynamic(Map<String, Object> section) {
        Map<String, Object> now = ClusterWideDefaults.reloadable(section);
        if (!now.equals(reloadable)) {
            reloadable = now;
            apply();
        }
        Map<String, Object> later = ClusterWideDefaults.restartOnly(section);
        later.keySet().removeIf(this::isSetLocally);
        if (!later.equals(pendingRestart)) {
            pendingRestart = later;
            if (!later.equals(atStart)) {
                LOG.warn("The dynamic configuration changed postgresql.bin_name or postgresql.config_base_name;"
                        + " the change takes effect only after a restart of this agent");
            }
        }
        if (toPublish && listens.getAsBoolean()) {
            // Publish the address only after PostgreSQL listens on it; otherwise other nodes could not connect.
            toPublish = false;
            published.accept(effective);
        }
    }

    private boolean isSetLocally(String key) {
        return local.document().at(List.of("postgresql", key)).isPresent();
    }

    private void apply() {
        Map<String, Object> clusterValues = new LinkedHashMap<>(atStart);
        clusterValues.putAll(reloadable);
        Optional<Path> previousBinDir = effective.postgres().directories().binDir();
        effective = ClusterWideDefaults.applyTo(local, clusterValues);
        if (clusterValues.containsKey("bin_dir")
                && previousBinDir.isPresent()
                && effective.postgres().directories().binDir().isEmpty()) {
            // The new bin_dir was rejected, so keep the old one. Searching the PATH might find the wrong major version.
            clusterValues.put("bin_dir", previousBinDir.get().toString());
            effective = ClusterWideDefaults.applyTo(local, clusterValues);
        }
        server.accept(effective.postgres());
        toPublish = true;
    }
}
