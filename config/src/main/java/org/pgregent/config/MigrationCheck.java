package org.pgregent.config;

import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.pgregent.config.plugin.ProviderCatalog;
import org.pgregent.config.schema.ConfigException;
import org.pgregent.config.schema.Document;
import org.pgregent.config.schema.Problem;
import org.pgregent.config.schema.SchemaCheck;
import org.pgregent.config.schema.Section;
import org.pgregent.core.model.CrossSite;
import org.pgregent.core.model.DynamicConfig;
import org.pgregent.core.model.Settings;
import org.pgregent.pg.WatchdogConfig;

/** Finds the obstacles to a migration from Patroni by running the agent's own configuration checks. */
public final class MigrationCheck {

    private final Document file;
    private final List<String> obstacles = new ArrayList<>();
    private final List<String> hints = new ArrayList<>();
    private final Optional<String> dcsSection;
    private Duration shortestTtl = Settings.CONTRACT_SHORTEST_TTL;

    MigrationCheck(Document file, ProviderCatalog catalog) {
        this.file = file;
        try {
            LauncherConfig config = LauncherConfig.parse(file, catalog);
            shortestTtl = config.regent().minimumTtl();
            StateDirectory.creationProblem(
                            config.postgres().directories().stateDir(),
                            config.postgres().dataDir())
                    .ifPresent(obstacles::add);
        } catch (ConfigException e) {
            obstacles.addAll(e.problems());
        }
        WatchdogSection.onThisHost(file).map(Problem::line).ifPresent(obstacles::add);
        // An existing cluster uses the dynamic configuration in the DCS, so bootstrap.dcs is irrelevant.
        LauncherConfig.hints(file.without(List.of("bootstrap", "dcs")), catalog)
                .map(Problem::line)
                .forEach(hints::add);
        List<String> alreadyReported = new ArrayList<>();
        dcsSection = LauncherConfig.dcs(new Section("", file.values(), alreadyReported), catalog, alreadyReported)
                .map(LauncherConfig.DcsSection::section);
    }

    /**
     * Checks a node's local configuration. The caller then reads the DCS and passes the result to {@link #found},
     * {@link #notFound} or {@link #unreadable}.
     */
    public static MigrationCheck of(ClientConfig config) throws ConfigException {
        return new MigrationCheck(
                config.document(), ProviderCatalog.of(config.document().values()));
    }

    public boolean hasDcs() {
        return dcsSection.isPresent();
    }

    /** Checks the dynamic configuration that was read from the {@code /config} key. */
    public void found(Map<String, Object> document) {
        DynamicConfig config = new DynamicConfig(document);
        Settings.rejectionReason(config)
                .map(why -> "in the dynamic configuration, " + why)
                .ifPresent(obstacles::add);
        Settings settings = Settings.from(config, shortestTtl);
        WatchdogConfig watchdog = WatchdogSection.read(file);
        if (watchdog.mode() == WatchdogConfig.Mode.REQUIRED) {
            watchdog.timingProblem(settings).ifPresent(obstacles::add);
        }
        CrossSite.unsupportedIn(config).map(CrossSite::problemAndRemedy).ifPresent(obstacles::add);
        hints.addAll(settings.warnings());
        hints.removeAll(obstacles);
        SchemaCheck.ignoredInDynamic(document).forEach(problem -> hints.add(problem.line()));
    }

    /** Records that the DCS is reachable but has no cluster at this path. */
    public void notFound(String path) {
        String remedy = dcsSection.equals(Optional.of("etcd"))
                ? "with the etcd section, Patroni uses etcd's v2 API, but pgregent supports only v3."
                        + " Switch Patroni to the etcd3 section first"
                : "correct scope, namespace or the DCS address";
        obstacles.add(dcsSection.orElseThrow() + " has no cluster at " + path + ": " + remedy);
    }

    public void unreadable(String why) {
        obstacles.add("the dynamic configuration was not checked: " + why);
    }

    public List<String> obstacles() {
        return List.copyOf(obstacles);
    }

    /** Returns the warnings that an agent would log without refusing to start. */
    public List<String> hints() {
        return List.copyOf(hints);
    }
}
