package org.pgregent.config;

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
import org.pgregent.config.plugin.ProviderCatalog;
import org.pgregent.config.schema.ConfigException;
import org.pgregent.config.schema.DcsKeys;
import org.pgregent.config.schema.Document;
import org.pgregent.config.schema.PostgresKeys;
import org.pgregent.config.schema.Problem;
import org.pgregent.config.schema.Schema;
import org.pgregent.config.schema.SchemaCheck;
import org.pgregent.config.schema.Section;
import org.pgregent.config.source.ConfigSource;
import org.pgregent.config.source.EnvironmentVariables;
import org.pgregent.core.model.NodeName;
import org.pgregent.core.model.StandbyNames;
import org.pgregent.core.model.Tags;
import org.pgregent.dcs.spi.DcsProvider;
import org.pgregent.pg.WatchdogConfig;
import org.pgregent.pg.config.PgConfig;

/** The validated local configuration. If {@code bootstrap} is empty, this node never bootstraps a cluster. */
public record LauncherConfig(
        String scope,
        String namespace,
        NodeName name,
        RestConfig rest,
        PgConfig postgres,
        Tags tags,
        Optional<Map<String, Object>> bootstrap,
        DcsSection dcs,
        RegentSection regent,
        LogConfig log,
        Document document) {

    private static final Set<String> UNSUPPORTED_DCS = Set.of("exhibitor", "raft");

    /** The {@code postgresql} keys that are parsed into PgConfig and that the dynamic configuration may also set. */
    private static final Set<String> IN_PG_CONFIG =
            Set.of("parameters", "pg_hba", "pg_ident", "recovery_conf", "custom_conf");

    private static final List<String> LOCAL_OVERRIDES =
            PostgresKeys.names(PostgresKeys.shared(), key -> !IN_PG_CONFIG.contains(key.name()));

    private static final String RESERVED_NAME = StandbyNames.PLACEHOLDER;

    public record DcsSection(String section, Map<String, Object> settings, DcsProvider provider) {

        /** Omits the settings, which may include passwords. */
        @Override
        public String toString() {
            return section;
        }
    }

    public static LauncherConfig read(Path source, Map<String, String> environment, ProviderCatalog catalog)
            throws ConfigException {
        return parse(ConfigSource.read(Optional.of(source), environment), catalog);
    }

    public static LauncherConfig parse(Document document, ProviderCatalog catalog) throws ConfigException {
        List<String> problems = new ArrayList<>();
        Section top = new Section("", document.values(), problems);
        String scope = top.required("scope", "specify the cluster name, such as main");
        if (scope.indexOf('/') >= 0) {
            top.problem("scope", "contains a slash", "remove it, because the scope is one segment of a DCS path");
        }
        Section postgresql = top.section("postgresql");
        NodeName name = name(top, postgresql);
        RestConfig rest = RestConfig.read(top.section("restapi"), top.section("ctl"));
        PostgresSection postgresSection = new PostgresSection(postgresql, problems);
        Optional<Path> dataDir = postgresSection.dataDir();
        Section bootstrap = top.section("bootstrap");
        Path data = dataDir.orElse(Path.of("/data_dir/unknown"));
        RegentSection own = RegentSection.read(top.section("regent"), data);
        Optional<PgConfig> postgres =
                postgresSection.read(scope.isEmpty() ? "-" : scope, name, data, own.stateDir(), bootstrap);
        Optional<DcsSection> dcs = dcs(top, catalog, problems);
        dcs.ifPresent(found -> checkTtl(own.minimumTtl(), found, problems));
        Tags tags = new Tags(top.section("tags").values());
        LogConfig log = LogConfig.read(top.section("log"));
        for (Problem problem : check(document, catalog)) {
            // Skip a schema error if the parsing above already reported a more specific one for the same key.
            boolean reported = problems.stream().anyMatch(line -> line.startsWith(problem.path() + " "));
            if (problem.severity() == Problem.Severity.ERROR && !reported) {
                problems.add(problem.line());
            }
        }
        if (!top.has("postgresql")) {
            // Report the missing section once, instead of each required key in it.
            problems.removeIf(problem -> problem.startsWith("postgresql"));
            problems.add("postgresql is not defined: configure this node's PostgreSQL in that section, or set"
                    + " regent.witness to true for a node that runs only an embedded DCS server");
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
                dcs.orElseThrow(),
                own,
                log,
                document);
    }

    public Optional<String> debianAutostartWarning() {
        return postgresPath("data_dir")
                .flatMap(data -> DebianCluster.autostartWarning(data, postgresPath("config_dir")));
    }

    private Optional<Path> postgresPath(String key) {
        return document.at(List.of("postgresql", key)).map(String::valueOf).map(Path::of);
    }

    public WatchdogConfig watchdog() {
        return WatchdogSection.read(document);
    }

    /** Returns warnings that do not prevent startup, such as unknown keys. */
    public List<String> hints(ProviderCatalog catalog) {
        return hints(document, catalog).map(Problem::line).toList();
    }

    public static Stream<Problem> hints(Document document, ProviderCatalog catalog) {
        return check(document, catalog).stream().filter(problem -> problem.severity() == Problem.Severity.HINT);
    }

    public static List<Problem> check(Document document, ProviderCatalog catalog) {
        Set<String> pluginSections = catalog.sections().stream()
                .filter(section -> Schema.local().keys().stream()
                        .noneMatch(key -> key.path().startsWith(section + ".")))
                .collect(Collectors.toSet());
        return SchemaCheck.of(document, pluginSections);
    }

    /** If an environment variable set the invalid value, appends that variable's name to the error message. */
    private static String withVariable(String line, Document document) {
        String path = line.substring(0, Math.max(0, line.indexOf(' ')));
        return document.origin(path)
                .filter(origin -> origin.startsWith(EnvironmentVariables.PREFIX))
                .map(variable -> line + " (set by the environment variable " + variable + ")")
                .orElse(line);
    }

    static NodeName name(Section top, Section postgresql) {
        Section holder = top.has("name") || !postgresql.has("name") ? top : postgresql;
        String name = holder.required("name", "give this node a name that no other member of the cluster has");
        if (name.equals(RESERVED_NAME)) {
            holder.problem("name", "is reserved", "choose another name");
        }
        if (name.indexOf('/') >= 0) {
            holder.problem("name", "contains a slash", "remove it, because the name is one segment of a DCS path");
        }
        if (name.chars().anyMatch(Character::isISOControl)) {
            holder.problem("name", "contains a control character, such as a line break", "remove it");
        }
        return new NodeName(NodeName.isValid(name) ? name : "-");
    }

    public static Optional<DcsSection> dcs(Section top, ProviderCatalog catalog, List<String> problems) {
        for (String section : Stream.concat(catalog.sections().stream(), DcsKeys.SECTIONS.stream())
                .distinct()
                .sorted()
                .toList()) {
            if (top.values().get(section) instanceof Map<?, ?> map && !map.isEmpty()) {
                if (catalog.forSection(section).isEmpty()) {
                    // Falling back to another section would put this node in a different DCS than the other nodes.
                    problems.add(
                            UNSUPPORTED_DCS.contains(section)
                                    ? section + " is not a supported DCS: migrate the cluster to one of "
                                            + String.join(", ", catalog.sections()) + " first, and remove this section"
                                    : section + " needs a DCS plug-in that is not on the class path: add pgregent-dcs-"
                                            + section.replace("etcd3", "etcd"));
                    return Optional.empty();
                }
                Map<String, Object> settings = new LinkedHashMap<>();
                map.forEach((key, value) -> {
                    if (value != null) {
                        settings.put(String.valueOf(key), value);
                    }
                });
                return Optional.of(new DcsSection(
                        section,
                        Collections.unmodifiableMap(settings),
                        catalog.forSection(section).orElseThrow()));
            }
        }
        problems.add("no DCS is configured: add one of the sections " + String.join(", ", catalog.sections()));
        return Optional.empty();
    }

    private static void checkTtl(Duration minimum, DcsSection dcs, List<String> problems) {
        Duration shortestTtl = dcs.provider().shortestTtl();
        if (minimum.compareTo(shortestTtl) < 0) {
            problems.add("regent.minimum_ttl '" + minimum.toSeconds() + "' is below the shortest ttl that "
                    + dcs.section() + " supports reliably: set at least " + shortestTtl.toSeconds());
        }
    }

    /**
     * Returns the local {@code postgresql} settings that override the dynamic configuration and are not in PgConfig.
     */
    public Map<String, Object> postgresql() {
        Map<String, Object> own = new LinkedHashMap<>();
        for (String key : LOCAL_OVERRIDES) {
            document.at(List.of("postgresql", key)).ifPresent(value -> own.put(key, value));
        }
        // Also include unknown subsections: they define custom methods for create_replica_methods.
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

    LauncherConfig with(PgConfig changed) {
        return new LauncherConfig(scope, namespace, name, rest, changed, tags, bootstrap, dcs, regent, log, document);
    }

    /** Returns the path prefix of the cluster's keys in the DCS. */
    public String basePath() {
        return ("/" + namespace + "/" + scope).replaceAll("/+", "/");
    }

    public String connUrl() {
        return "postgres://" + postgres.network().connect() + databasePath();
    }

    /**
     * Returns the {@code proxy_url} that this node publishes. The address is not parsed, because only clients use it.
     */
    public Optional<String> proxyUrl() {
        return document.at(List.of("postgresql", "proxy_address"))
                .map(String::valueOf)
                .filter(address -> !address.isBlank())
                .map(address -> "postgres://" + address.trim() + databasePath());
    }

    private String databasePath() {
        return "/"
                + URLEncoder.encode(postgres.database(), StandardCharsets.UTF_8).replace("+", "%20");
    }
}
