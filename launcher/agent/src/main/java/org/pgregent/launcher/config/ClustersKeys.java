package org.pgregent.launcher.config;

import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.pgregent.core.port.PostgresException;
import org.pgregent.pg.config.PgConfig;
import org.pgregent.pg.process.Programs;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Of the cluster's section {@code postgresql}, what says how a node runs and reaches its server. It holds where the node's own
 * section is silent.
 */
public final class ClustersKeys {

    private static final Logger LOG = LoggerFactory.getLogger(ClustersKeys.class);

    private static final List<String> AT_ONCE =
            PostgresKeys.names(PostgresKeys.underTheNodes(), key -> key.reload() == Key.OnReload.NOW);

    /** By these a running server and its files are found, so those of the agent's start hold until its end. */
    private static final List<String> AT_START =
            PostgresKeys.names(PostgresKeys.underTheNodes(), key -> key.reload() == Key.OnReload.RESTART);

    private ClustersKeys() {}

    /** @param section the cluster's section {@code postgresql} */
    static Map<String, Object> atOnce(Map<String, Object> section) {
        return of(section, AT_ONCE);
    }

    static Map<String, Object> atStart(Map<String, Object> section) {
        return of(section, AT_START);
    }

    /** Both. */
    public static Map<String, Object> all(Map<String, Object> section) {
        Map<String, Object> all = atStart(section);
        all.putAll(atOnce(section));
        return all;
    }

    private static Map<String, Object> of(Map<String, Object> section, List<String> keys) {
        Map<String, Object> found = new LinkedHashMap<>();
        for (String key : keys) {
            Optional.ofNullable(section.get(key)).ifPresent(value -> found.put(key, value));
        }
        return found;
    }

    /** A wrong value in the cluster's configuration is named and left out, and the agent goes on. */
    public static LauncherConfig under(LauncherConfig own, Map<String, Object> clusters) {
        LauncherConfig config = own;
        Document merged = own.document();
        for (Map.Entry<String, Object> entry : clusters.entrySet()) {
            List<String> path = List.of("postgresql", entry.getKey());
            if (merged.at(path).isPresent()) {
                continue;
            }
            Document next = merged.with(path, entry.getValue(), "the cluster's configuration");
            List<String> problems = new ArrayList<>();
            Optional<PgConfig> read = read(own, next, problems);
            if (entry.getKey().equals("bin_dir") && problems.isEmpty()) {
                requireServer(read.orElseThrow().folders(), problems);
            }
            if (read.isPresent() && problems.isEmpty()) {
                merged = next;
                config = own.with(read.get());
            } else {
                problems.forEach(problem -> LOG.warn("not used of the cluster's configuration: {}", problem));
            }
        }
        return config;
    }

    /** Without one, this node could neither start its server nor stop it cleanly. */
    private static void requireServer(PgConfig.Folders folders, List<String> problems) {
        try {
            new Programs(folders.binDir(), folders.binNames()).find("postgres");
        } catch (PostgresException e) {
            problems.add(e.getMessage());
        }
    }

    private static Optional<PgConfig> read(LauncherConfig own, Document document, List<String> problems) {
        Section top = new Section("", document.values(), problems);
        return new PostgresSection(top.section("postgresql"), problems)
                .read(
                        own.scope(),
                        own.name(),
                        own.postgres().folders().dataDir(),
                        own.own().stateDir(),
                        top.section("bootstrap"));
    }
}
