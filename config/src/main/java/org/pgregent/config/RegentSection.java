package org.pgregent.config;

import java.io.IOException;
import java.net.URI;
import java.net.http.HttpRequest;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.pgregent.config.schema.Section;
import org.pgregent.core.model.Conversions;
import org.pgregent.core.model.DrainKey;
import org.pgregent.host.StateEntry;
import org.pgregent.pg.config.PoolerConfig;

/** The {@code regent} section, which Patroni ignores. {@code minimumTtl} is the lowest ttl this node accepts. */
public record RegentSection(
        Path stateDir,
        Duration minimumTtl,
        Optional<String> user,
        PoolerConfig.Drain drain,
        Optional<Path> pgbouncer,
        Optional<URI> webhook) {

    static RegentSection read(Section section, Path dataDir) {
        Path stateDir = section.path("state_dir").orElse(StateDirectory.defaultFor(dataDir));
        if (stateDir.startsWith(dataDir)) {
            section.problem(
                    "state_dir", "is inside the data directory " + dataDir, "specify a directory outside of it");
        }
        return new RegentSection(
                stateDir,
                Duration.ofSeconds(section.integerOrDefault("minimum_ttl")),
                section.text("user"),
                new PoolerConfig.Drain(
                        drainTimeout(section),
                        section.items("poolers").stream()
                                .flatMap(item -> pooler(item).stream())
                                .toList()),
                section.path("pgbouncer"),
                webhook(section));
    }

    private static Optional<URI> webhook(Section section) {
        try {
            return section.text("webhook")
                    .map(url -> HttpRequest.newBuilder(URI.create(url)).build().uri());
        } catch (IllegalArgumentException quotesTheUrl) {
            section.problem("webhook", "is not a valid URL", "use one such as https://alerts.example.com/hook");
            return Optional.empty();
        }
    }

    /** Omits the webhook, whose URL is a secret. */
    @Override
    public String toString() {
        return "regent section with the state directory " + stateDir;
    }

    private static Duration drainTimeout(Section section) {
        Optional<Duration> timeout = Conversions.decimal(section.textOrDefault("drain_timeout"), "s")
                .filter(seconds -> seconds.signum() >= 0 && seconds.doubleValue() <= DrainKey.TIMEOUT_MAX.toSeconds())
                .map(seconds -> Duration.ofMillis(seconds.movePointRight(3).longValue()));
        if (timeout.isEmpty()) {
            section.problem(
                    "drain_timeout",
                    "is not a time from 0 to " + DrainKey.TIMEOUT_MAX.toSeconds() + " s",
                    "use a value such as 2 or 500ms");
        }
        return timeout.orElse(Duration.ZERO);
    }

    private static Optional<PoolerConfig> pooler(Section item) {
        item.values().keySet().stream()
                .filter(key -> !List.of("console", "target", "databases_file").contains(key))
                .forEach(key -> item.problem(key, "is not a known key", "use console, target or databases_file"));
        item.required("console", "specify a connection string such as 'host=127.0.0.1 port=6432 user=admin'");
        Optional<PoolerConfig.Server> target = server(item, "target", Map.of());
        Optional<Path> file = item.path("databases_file");
        return server(item, "console", Map.of("port", "6432", "dbname", "pgbouncer"))
                .map(console -> new PoolerConfig(console, target, file));
    }

    private static Optional<PoolerConfig.Server> server(Section item, String key, Map<String, String> defaults) {
        try {
            return item.text(key).map(text -> PoolerConfig.Server.parse(text, defaults));
        } catch (IllegalArgumentException e) {
            item.problem(key, String.valueOf(e.getMessage()), "correct it");
            return Optional.empty();
        }
    }

    /** Returns a subdirectory of the state directory. Creates both if necessary and always sets their mode to 0700. */
    public Path privateDirectory(StateEntry entry) throws IOException {
        Path directory = entry.in(stateDir);
        for (Path each : List.of(stateDir, directory)) {
            Files.createDirectories(each);
            Files.setPosixFilePermissions(each, PosixFilePermissions.fromString("rwx------"));
        }
        return directory;
    }
}
