package org.pgregent.launcher.config;

import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.pgregent.core.model.DynamicConfig;
import org.pgregent.core.model.Settings;
import org.pgregent.launcher.plugin.ProviderCatalog;
import org.pgregent.pg.WatchdogConfig;

/**
 * What stands in the way of moving a cluster from Patroni to this program. It has no list of keys of its own: it asks the code by
 * which an agent refuses its file and the cluster's configuration.
 */
public final class MoveCheck {

    private final Document file;
    private final List<String> obstacles = new ArrayList<>();
    private final List<String> hints = new ArrayList<>();
    private final Optional<String> store;
    private Duration shortestTtl = Settings.CONTRACT_SHORTEST_TTL;

    MoveCheck(Document file, ProviderCatalog catalog) {
        this.file = file;
        try {
            shortestTtl = LauncherConfig.parse(file, catalog).own().minimumTtl();
        } catch (ConfigException e) {
            obstacles.addAll(e.problems());
        }
        WatchdogSection.onThisHost(file).map(Problem::line).ifPresent(obstacles::add);
        // For a cluster that exists, the store counts and bootstrap.dcs does not.
        LauncherConfig.hints(file.without(List.of("bootstrap", "dcs")), catalog)
                .map(Problem::line)
                .forEach(hints::add);
        List<String> saidAbove = new ArrayList<>();
        store = LauncherConfig.store(new Section("", file.values(), saidAbove), catalog, saidAbove)
                .map(LauncherConfig.Store::section);
    }

    /** Checks a node's file. The caller reads the store, and tells the result to one of the methods below. */
    public static MoveCheck of(ClientConfig config) throws ConfigException {
        return new MoveCheck(
                config.document(), ProviderCatalog.of(config.document().values()));
    }

    /** Whether the file names a store that this program can use. */
    public boolean hasStore() {
        return store.isPresent();
    }

    /** @param document the value of the key {@code config} */
    public void found(Map<String, Object> document) {
        DynamicConfig config = new DynamicConfig(document);
        Settings.refusal(config)
                .map(why -> "in the cluster's configuration, " + why)
                .ifPresent(obstacles::add);
        Settings settings = Settings.from(config, shortestTtl);
        List<String> lacking = settings.unsupported();
        lacking.forEach(
                key -> obstacles.add(
                        key + " in the cluster's configuration is not supported yet, so no node would"
                                + " take the lead: if you can do without it, remove it with patronictl edit-config; otherwise move later"));
        WatchdogConfig watchdog = WatchdogSection.read(file);
        if (watchdog.mode() == WatchdogConfig.Mode.REQUIRED) {
            watchdog.timingProblem(settings).ifPresent(obstacles::add);
        }
        settings.warnings().stream()
                .filter(warning -> lacking.isEmpty() || !warning.startsWith(String.join(", ", lacking)))
                .forEach(hints::add);
        SchemaCheck.ignoredInDynamic(document).forEach(problem -> hints.add(problem.line()));
    }

    /** The store answers, and has no cluster at this path. */
    public void notFound(String path) {
        String remedy = store.equals(Optional.of("etcd"))
                ? "Patroni keeps the keys of this section in etcd's v2 API, and this program reads only v3."
                        + " Move Patroni to the section etcd3 first"
                : "correct scope, namespace or the store's address";
        obstacles.add(store.orElseThrow() + " has no cluster at " + path + ": " + remedy);
    }

    public void unreadable(String why) {
        obstacles.add("the cluster's configuration was not checked: " + why);
    }

    /** One line each, with key and remedy. */
    public List<String> obstacles() {
        return List.copyOf(obstacles);
    }

    /** What an agent would warn of, and go on. */
    public List<String> hints() {
        return List.copyOf(hints);
    }
}
