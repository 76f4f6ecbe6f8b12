package org.pgregent.config;

import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.pgregent.config.schema.Document;
import org.pgregent.config.schema.Key;
import org.pgregent.config.schema.PostgresKeys;
import org.pgregent.config.schema.Section;
import org.pgregent.core.port.PostgresException;
import org.pgregent.pg.config.PgConfig;
import org.pgregent.pg.process.Programs;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The {@code postgresql} keys of the dynamic configuration that control how the agent runs and connects to PostgreSQL,
 * such as {@code bin_dir}. They apply only if the local configuration does not set them.
 */
public final class ClusterWideDefaults {

    private static final Logger LOG = LoggerFactory.getLogger(ClusterWideDefaults.class);

    private static final List<String> RELOADABLE =
            PostgresKeys.names(PostgresKeys.withClusterWideDefaults(), key -> key.reload() == Key.OnReload.NOW);

    /** The keys that locate a running server and its files. A change applies only after the agent restarts. */
    private static final List<String> RESTART_ONLY =
            PostgresKeys.names(PostgresKeys.withClusterWideDefaults(), key -> key.reload() == Key.OnReload.RESTART);

    private ClusterWideDefaults() {}

    static Map<String, Object> reloadable(Map<String, Object> section) {
        return of(section, RELOADABLE);
    }

    static Map<String, Object> restartOnly(Map<String, Object> section) {
        return of(section, RESTART_ONLY);
    }

    public static Map<String, Object> all(Map<String, Object> section) {
        Map<String, Object> all = restartOnly(section);
        all.putAll(reloadable(section));
        return all;
    }

    private static Map<String, Object> of(Map<String, Object> section, List<String> keys) {
        Map<String, Object> found = new LinkedHashMap<>();
        for (String key : keys) {
            Optional.ofNullable(section.get(key)).ifPresent(value -> found.put(key, value));
        }
        return found;
    }

    /**
     * Adds the cluster-wide values for the keys that the local configuration does not set. An invalid value is logged
     * and skipped.
     */
    public static LauncherConfig applyTo(LauncherConfig local, Map<String, Object> clusterValues) {
        LauncherConfig config = local;
        Document merged = local.document();
        for (Map.Entry<String, Object> entry : clusterValues.entrySet()) {
            List<String> path = List.of("postgresql", entry.getKey());
            if (merged.at(path).isPresent()) {
                continue;
            }
            Document next = merged.with(path, entry.getValue(), "the dynamic configuration");
            List<String> problems = new ArrayList<>();
            Optional<PgConfig> read = read(local, next, problems);
            if (entry.getKey().equals("bin_dir") && problems.isEmpty()) {
                requireServer(read.orElseThrow().directories(), problems);
            }
            if (read.isPresent() && problems.isEmpty()) {
                merged = next;
                config = local.with(read.get());
            } else {
                problems.forEach(
                        problem -> LOG.warn("Ignoring an invalid value in the dynamic configuration: {}", problem));
            }
        }
        return config;
    }

    /**
     * Requires a {@code postgres} executable, without which this node could neither start nor cleanly stop its server.
     */
    private static void requireServer(PgConfig.Directories directories, List<String> problems) {
        try {
            new Programs(directories.binDir(), directories.binNames()).find("postgres");
        } catch (PostgresException e) {
            problems.add(e.getMessage());
        }
    }

    private static Optional<PgConfig> read(LauncherConfig local, Document document, List<String> problems) {
        Section top = new Section("", document.values(), problems);
        return new PostgresSection(top.section("postgresql"), problems)
                .read(
                        local.scope(),
                        local.name(),
                        local.postgres().directories().dataDir(),
                        local.regent().stateDir(),
                        top.section("bootstrap"));
    }
}
