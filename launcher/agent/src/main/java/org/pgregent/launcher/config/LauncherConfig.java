package org.pgregent.launcher.config;

import java.net.URLEncoder;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.pgregent.core.model.NodeName;
import org.pgregent.core.model.StandbyNames;
import org.pgregent.core.model.Tags;
import org.pgregent.dcs.spi.DcsProvider;
import org.pgregent.launcher.plugin.ProviderCatalog;
import org.pgregent.pg.WatchdogConfig;
import org.pgregent.pg.config.PgConfig;

/**
 * This node's own configuration, read once and whole. Unknown keys are ignored, with a hint.
 *
 * @param bootstrap {@code bootstrap.dcs}; empty without a {@code bootstrap} section, and then this node never makes a cluster
 * @param document what all this was read from
 */
public record LauncherConfig(
        String scope,
        String namespace,
        NodeName name,
        RestConfig rest,
        PgConfig postgres,
        Tags tags,
        Optional<Map<String, Object>> bootstrap,
        Store store,
        OwnSection own,
        LogConfig log,
        Document document) {

    /** Patroni takes the first section by the alphabet. So these are refused, not passed over, if no jar answers for them. */
    public static final List<String> FOREIGN_STORES = List.of("exhibitor", "kubernetes", "raft");

    /** Of the keys that the cluster's configuration has too, those that {@link PostgresSection} reads. */
    private static final Set<String> IN_PG_CONFIG =
            Set.of("parameters", "pg_hba", "pg_ident", "recovery_conf", "custom_conf");

    private static final List<String> OVER_THE_CLUSTERS =
            PostgresKeys.names(PostgresKeys.shared(), key -> !IN_PG_CONFIG.contains(key.name()));

    private static final String RESERVED_NAME = StandbyNames.PLACEHOLDER;

    /** The section of the store that is used, and the module that reads it. */
    public record Store(String section, Map<String, Object> settings, DcsProvider provider) {

        /** It may hold passwords. */
        @Override
        public String toString() {
            return section;
        }
    }

    /**
     * @param source a YAML file or a folder of them
     * @throws ConfigException with all that is wrong
     */
    public static LauncherConfig read(Path source, Map<String, String> environment, ProviderCatalog catalog)
            throws ConfigException {
        return parse(ConfigSource.read(Optional.of(source), environment), catalog);
    }

    public static LauncherConfig parse(Document document, ProviderCatalog catalog) throws ConfigException {
        List<String> problems = new ArrayList<>();
        Section top = new Section("", document.values(), problems);
        String scope = top.required("scope", "name the cluster, such as main");
        if (scope.indexOf('/') >= 0) {
            top.problem("scope", "has a slash", "leave it out, for the scope is one part of a path");
        }
        Section postgresql = top.section("postgresql");
        NodeName name = name(top, postgresql);
        RestConfig rest = RestConfig.read(top.section("restapi"), top.section("ctl"));
        PostgresSection postgresSection = new PostgresSection(postgresql, problems);
        Optional<Path> dataDir = postgresSection.dataDir();
        Section bootstrap = top.section("bootstrap");
        Path data = dataDir.orElse(Path.of("/data_dir/unknown"));
        OwnSection own = OwnSection.read(top.section("regent"), data);
        Optional<PgConfig> postgres =
                postgresSection.read(scope.isEmpty() ? "-" : scope, name, data, own.stateDir(), bootstrap);
        Optional<Store> store = store(top, catalog, problems);
        store.ifPresent(found -> checkTtl(own.minimumTtl(), found, problems));
        Tags tags = new Tags(top.section("tags").values());
        LogConfig log = LogConfig.read(top.section("log"));
        for (Problem problem : check(document, catalog)) {
            // What was read more closely above has said it better.
            boolean said = problems.stream().anyMatch(line -> line.startsWith(problem.path() + " "));
            if (problem.severity() == Problem.Severity.ERROR && !said) {
                problems.add(problem.line());
            }
        }
        if (!top.has("postgresql")) {
            // All that is missing in it goes without saying.
            problems.removeIf(problem -> problem.startsWith("postgresql"));
            problems.add("postgresql is not defined: describe this node's PostgreSQL in that section, or set"
                    + " regent.witness to true for a node that has none and only keeps the quorum");
        }
        problems.replaceAll(line -> withVariable(line, document));
        if (!problems.isEmpty()) {
            throw new ConfigException(problems);
        }
        return new LauncherConfig(
                scope,
                top.textOrDefault("namespace"),
                name,
                rest,
                postgres.orElseThrow(),
                tags,
                top.has("bootstrap") ? Optional.of(bootstrap.section("dcs").values()) : Optional.empty(),
                store.orElseThrow(),
                own,
                log,
                document);
    }

    public Optional<String> alsoStartedByDebian() {
        return folder("data_dir").flatMap(data -> DebianCluster.alsoStarts(data, folder("config_dir")));
    }

    private Optional<Path> folder(String key) {
        return document.at(List.of("postgresql", key)).map(String::valueOf).map(Path::of);
    }

    public WatchdogConfig watchdog() {
        return WatchdogSection.read(document);
    }

    /** Hints: nothing is wrong, but a person should know. */
    public List<String> hints(ProviderCatalog catalog) {
        return hints(document, catalog).map(Problem::line).toList();
    }

    public static Stream<Problem> hints(Document document, ProviderCatalog catalog) {
        return check(document, catalog).stream().filter(problem -> problem.severity() == Problem.Severity.HINT);
    }

    public static List<Problem> check(Document document, ProviderCatalog catalog) {
        Set<String> ofTheirOwn = catalog.sections().stream()
                .filter(section -> Schema.local().keys().stream()
                        .noneMatch(key -> key.path().startsWith(section + ".")))
                .collect(Collectors.toSet());
        return SchemaCheck.of(document, ofTheirOwn);
    }

    /** A person looks for the wrong value in the file first. */
    private static String withVariable(String line, Document document) {
        String path = line.substring(0, Math.max(0, line.indexOf(' ')));
        return document.origin(path)
                .filter(origin -> origin.startsWith(Variables.PREFIX))
                .map(variable -> line + " (it comes from the variable " + variable + ")")
                .orElse(line);
    }

    static NodeName name(Section top, Section postgresql) {
        Section holder = top.has("name") || !postgresql.has("name") ? top : postgresql;
        String name = holder.required("name", "give this node a name that no other member of the cluster has");
        if (name.equals(RESERVED_NAME)) {
            holder.problem("name", "is reserved", "choose another one");
        }
        if (name.indexOf('/') >= 0) {
            holder.problem("name", "has a slash", "leave it out, for the name is one part of a path");
        }
        return new NodeName(name.isEmpty() || name.indexOf('/') >= 0 ? "-" : name);
    }

    public static Optional<Store> store(Section top, ProviderCatalog catalog, List<String> problems) {
        for (String section : Stream.concat(catalog.sections().stream(), FOREIGN_STORES.stream())
                .distinct()
                .sorted()
                .toList()) {
            if (top.values().get(section) instanceof Map<?, ?> map && !map.isEmpty()) {
                if (catalog.forSection(section).isEmpty()) {
                    // Another one in its place would be a second store beside the one the other nodes agree in.
                    problems.add(section + " is a store this program cannot use: move the cluster to one of "
                            + String.join(", ", catalog.sections()) + " first, and leave out the section");
                    return Optional.empty();
                }
                Map<String, Object> settings = new LinkedHashMap<>();
                map.forEach((key, value) -> {
                    if (value != null) {
                        settings.put(String.valueOf(key), value);
                    }
                });
                return Optional.of(new Store(
                        section,
                        Collections.unmodifiableMap(settings),
                        catalog.forSection(section).orElseThrow()));
            }
        }
        problems.add("no section of a consensus store is there: add one of " + String.join(", ", catalog.sections()));
        return Optional.empty();
    }

    private static void checkTtl(Duration minimum, Store store, List<String> problems) {
        Duration least = store.provider().shortestTtl();
        if (minimum.compareTo(least) < 0) {
            problems.add("regent.minimum_ttl '" + minimum.toSeconds() + "' is below what " + store.section()
                    + " can keep reliably: set at least " + least.toSeconds());
        }
    }

    /** Own values that win over those of the cluster's section {@code postgresql}, of keys that are not in {@link PgConfig}. */
    public Map<String, Object> postgresql() {
        Map<String, Object> own = new LinkedHashMap<>();
        for (String key : OVER_THE_CLUSTERS) {
            document.at(List.of("postgresql", key)).ifPresent(value -> own.put(key, value));
        }
        // Unknown sections belong to ways to clone, and the cluster's configuration may say which of them are used.
        document.at(List.of("postgresql"))
                .filter(Map.class::isInstance)
                .map(section -> Document.strings((Map<?, ?>) section))
                .orElse(Map.of())
                .forEach((name, value) -> {
                    if (value instanceof Map && !Schema.local().knows("postgresql." + name)) {
                        own.put(name, value);
                    }
                });
        return own;
    }

    /** The same but for what is known of its PostgreSQL. */
    LauncherConfig with(PgConfig changed) {
        return new LauncherConfig(scope, namespace, name, rest, changed, tags, bootstrap, store, own, log, document);
    }

    /** Where the cluster's keys are in the store. */
    public String basePath() {
        return ("/" + namespace + "/" + scope).replaceAll("/+", "/");
    }

    /** Published as {@code conn_url}. */
    public String connUrl() {
        PgConfig.HostPort at = postgres.network().connect();
        return "postgres://" + new Address(at.host(), at.port()) + databasePath();
    }

    /** Published as {@code proxy_url}; the address is as written, for only its clients must understand it. */
    public Optional<String> proxyUrl() {
        return document.at(List.of("postgresql", "proxy_address"))
                .map(String::valueOf)
                .filter(address -> !address.isBlank())
                .map(address -> "postgres://" + address.trim() + databasePath());
    }

    /** A database may be called {@code my db}, and a URL has no blanks. */
    private String databasePath() {
        return "/"
                + URLEncoder.encode(postgres.database(), StandardCharsets.UTF_8).replace("+", "%20");
    }
}
