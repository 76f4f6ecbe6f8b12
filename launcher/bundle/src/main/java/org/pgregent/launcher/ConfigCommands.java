package org.pgregent.launcher;

import java.io.Console;
import java.io.IOException;
import java.io.PrintStream;
import java.net.InetAddress;
import java.net.UnknownHostException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import org.pgregent.config.HostCheck;
import org.pgregent.config.LauncherConfig;
import org.pgregent.config.WitnessConfig;
import org.pgregent.config.plugin.ProviderCatalog;
import org.pgregent.config.schema.ConfigException;
import org.pgregent.config.schema.DcsKeys;
import org.pgregent.config.schema.Document;
import org.pgregent.config.schema.Problem;
import org.pgregent.config.schema.Problem.Severity;
import org.pgregent.config.schema.Schema;
import org.pgregent.config.schema.SchemaCheck;
import org.pgregent.config.schema.Secrets;
import org.pgregent.config.schema.Section;
import org.pgregent.config.source.ConfigSource;
import org.pgregent.config.source.EffectiveConfig;
import org.pgregent.config.source.EnvironmentVariables;
import org.pgregent.config.source.SampleConfig;
import org.pgregent.config.source.YamlText;
import org.pgregent.core.model.DynamicConfig;
import org.pgregent.core.model.Settings;
import org.pgregent.dcs.spi.DcsConfig;
import org.pgregent.dcs.spi.DcsException;
import org.pgregent.host.AtomicFiles;
import org.pgregent.launcher.run.DynamicConfigFile;
import org.pgregent.pg.config.ConnInfo;
import org.pgregent.pg.config.PgConfig;

/** The commands that validate, print or generate a configuration. Each returns the exit code. */
final class ConfigCommands {

    @FunctionalInterface
    interface Catalogs {
        ProviderCatalog of(Document document) throws ConfigException;
    }

    private static final List<String> BOOTSTRAP_DCS = List.of("bootstrap", "dcs");

    private final Optional<Path> file;
    private final Map<String, String> environment;
    private final Catalogs catalogs;
    private final PrintStream out;
    private final PrintStream err;

    ConfigCommands(
            Optional<Path> file, Map<String, String> environment, Catalogs catalogs, PrintStream out, PrintStream err) {
        this.file = file;
        this.environment = environment;
        this.catalogs = catalogs;
        this.out = out;
        this.err = err;
    }

    /** Prints all configuration problems to standard error. Returns 0 if there are none or only hints, else 1. */
    int validate(boolean listenPorts, boolean print) throws ConfigException {
        Document document = ConfigSource.read(file, environment);
        Map<String, Problem> problems = new LinkedHashMap<>();
        ProviderCatalog catalog = catalog(document, problems);
        boolean witness = WitnessConfig.isWitness(document.values());
        (witness ? LauncherConfig.hints(document, catalog) : LauncherConfig.check(document, catalog).stream())
                .forEach(problem -> problems.putIfAbsent(problem.line(), problem));
        try {
            if (witness) {
                WitnessConfig.parse(document, catalog);
            } else {
                LauncherConfig.parse(document, catalog);
            }
        } catch (ConfigException e) {
            // If the parser and the schema check both reject a key, keep only the parser's more precise error.
            for (String line : e.problems()) {
                problems.values()
                        .removeIf(known -> known.severity() == Severity.ERROR && line.startsWith(known.path() + " "));
            }
            e.problems().forEach(line -> problems.put(line, new Problem(Severity.ERROR, "", line)));
        }
        validateDcsSection(document, catalog).forEach(problem -> problems.put(problem.line(), problem));
        SchemaCheck.redundantTags(document).forEach(problem -> problems.put(problem.line(), problem));
        SchemaCheck.crossSite(document).ifPresent(error -> {
            problems.values().removeIf(hint -> hint.path().equals(error.path()));
            problems.put(error.line(), error);
        });
        HostCheck.of(document, listenPorts).forEach(problem -> problems.put(problem.line(), problem));
        EnvironmentVariables.unknown(environment).forEach(problem -> problems.put(problem.line(), problem));
        problems.values().stream()
                .sorted(Comparator.comparing(Problem::severity))
                .forEach(problem -> err.println(problem.marked()));
        if (print) {
            out.print(YamlText.of(Secrets.maskedMap(document.values()), path -> ""));
        }
        return problems.values().stream().allMatch(problem -> problem.severity() == Severity.HINT) ? 0 : 1;
    }

    /** Loads the DCS plug-ins. On failure, records the problem and lets validation continue without them. */
    private ProviderCatalog catalog(Document document, Map<String, Problem> problems) throws ConfigException {
        try {
            return catalogs.of(document);
        } catch (ConfigException e) {
            e.problems().forEach(line -> problems.put(line, new Problem(Severity.ERROR, "", line)));
            return catalogs.of(document.without(List.of("regent", "plugins")));
        }
    }

    /** Lets the DCS plug-in validate its own section, regardless of other errors in the configuration. */
    private static List<Problem> validateDcsSection(Document document, ProviderCatalog catalog) {
        List<String> reportedElsewhere = new ArrayList<>();
        Section top = new Section("", document.values(), reportedElsewhere);
        Optional<LauncherConfig.DcsSection> found = LauncherConfig.dcs(top, catalog, reportedElsewhere);
        if (found.isEmpty()) {
            return List.of();
        }
        LauncherConfig.DcsSection dcs = found.get();
        try {
            Path scratch = Files.createTempDirectory("pgregent-validate-");
            try {
                dcs.provider()
                        .check(new DcsConfig(
                                dcs.section(), dcs.settings(), "validate", scratch, Duration.ofSeconds(30)));
                return List.of();
            } catch (DcsException e) {
                return String.valueOf(e.getMessage())
                        .lines()
                        .map(line -> new Problem(Severity.ERROR, dcs.section(), line))
                        .toList();
            } finally {
                deleteAll(scratch);
            }
        } catch (IOException e) {
            return List.of(new Problem(
                    Severity.IGNORABLE, dcs.section(), dcs.section() + " could not be validated: " + e.getMessage()));
        }
    }

    private static void deleteAll(Path directory) throws IOException {
        try (var entries = Files.walk(directory)) {
            for (Path entry : entries.sorted(Comparator.reverseOrder()).toList()) {
                Files.deleteIfExists(entry);
            }
        }
    }

    /** Prints two YAML documents: the local configuration, and the dynamic configuration as last known to this node. */
    int printEffective() throws ConfigException {
        Document document = ConfigSource.read(file, environment);
        if (WitnessConfig.isWitness(document.values())) {
            ProviderCatalog providers = catalogs.of(document);
            WitnessConfig.parse(document, providers);
            out.println("# This node is a witness: it runs an embedded ZooKeeper server but no PostgreSQL.");
            out.print(EffectiveConfig.local(document, Map.of(), providers));
            return 0;
        }
        ProviderCatalog catalog = catalogs.of(document);
        LauncherConfig config = LauncherConfig.parse(document, catalog);
        Optional<Map<String, Object>> cached =
                new DynamicConfigFile(config.postgres().directories().dataDir()).load();
        Map<String, Object> dynamic = cached.or(config::bootstrap).orElse(Map.of());
        String origin = cached.isPresent() ? "patroni.dynamic.json" : "bootstrap.dcs";
        Settings settings =
                Settings.from(new DynamicConfig(dynamic), config.regent().minimumTtl());
        Document dynamicInEffect = effectiveDynamic(dynamic, origin, settings);
        Document effective = effectiveLocal(config, catalog);
        out.println("# This node: the configured values in effect, and the defaults. The environment overrides"
                + " files, and both override the postgresql section of the dynamic configuration.");
        List<String> ignored = EffectiveConfig.ignoredPaths(document.without(BOOTSTRAP_DCS), effective);
        if (!ignored.isEmpty()) {
            out.println("# Configured but ignored: " + String.join(", ", ignored));
        }
        out.print(EffectiveConfig.local(effective, dynamicInEffect, derivedValues(config), catalog));
        out.println("---");
        out.println("# The cluster: as last seen by this node (" + origin
                + "). At run time, the dynamic configuration in the DCS takes precedence.");
        settings.warnings().forEach(warning -> out.println("# " + warning));
        out.print(EffectiveConfig.dynamic(dynamicInEffect));
        return 0;
    }

    /** Returns the local settings in effect, without bootstrap.dcs, which is printed as dynamic configuration. */
    private static Document effectiveLocal(LauncherConfig config, ProviderCatalog catalog) {
        Document written = config.document();
        Document effective = EffectiveConfig.inEffect(written, Schema.local(), LauncherConfig.check(written, catalog))
                .without(BOOTSTRAP_DCS);
        for (String section : written.values().keySet()) {
            boolean isDcsSection = catalog.forSection(section).isPresent() || DcsKeys.SECTIONS.contains(section);
            if (isDcsSection && !section.equals(config.dcs().section())) {
                effective = effective.without(List.of(section));
            }
        }
        List<String> parameters = List.of("postgresql", "parameters");
        if (written.at(parameters).orElse(Map.of()) instanceof Map<?, ?> map) {
            for (String name : Document.strings(map).keySet()) {
                if (PgConfig.isControlled(name)) {
                    effective = effective.without(List.of("postgresql", "parameters", name));
                }
            }
        }
        return effective;
    }

    private static Document effectiveDynamic(Map<String, Object> dynamic, String origin, Settings settings) {
        Document effective = EffectiveConfig.inEffect(
                Document.of(dynamic, origin), Schema.dynamic(), SchemaCheck.ofDynamic(dynamic));
        Map<String, Duration> timers = Map.of(
                "ttl", settings.ttl(), "loop_wait", settings.loopWait(), "retry_timeout", settings.retryTimeout());
        for (Map.Entry<String, Duration> timer : timers.entrySet()) {
            List<String> path = List.of(timer.getKey());
            String effectiveValue = String.valueOf(timer.getValue().toSeconds());
            if (effective
                    .at(path)
                    .filter(written -> !effectiveValue.equals(String.valueOf(written)))
                    .isPresent()) {
                effective = effective.with(path, timer.getValue().toSeconds(), origin + ", adjusted");
            }
        }
        return effective;
    }

    private static Map<String, String> derivedValues(LauncherConfig config) {
        Map<String, String> derived = new TreeMap<>();
        derived.put("restapi.connect_address", config.rest().connect().toString());
        var network = config.postgres().network();
        derived.put("postgresql.connect_address", network.connect().toString());
        derived.put(
                "postgresql.config_dir",
                config.postgres().directories().configDir().toString());
        derived.put(
                "postgresql.pgpass", config.postgres().directories().pgpass().toString());
        derived.put("regent.state_dir", config.regent().stateDir().toString());
        return derived;
    }

    int sample() throws IOException {
        write(SampleConfig.of(hostName(), ownAddress()));
        return 0;
    }

    /** Generates a configuration from the running server at {@code dsn}. Prompts for a missing password. */
    @SuppressWarnings("SystemConsoleNull")
    int generate(String dsn) throws ConfigException, IOException {
        ConnInfo target;
        try {
            target = ConnInfo.resolve(dsn, environment);
        } catch (IllegalArgumentException e) {
            throw new ConfigException("--dsn " + e.getMessage());
        }
        Console console = System.console();
        if (target.password().isEmpty() && console != null) {
            char[] password = console.readPassword("Please enter the user password:");
            target = password == null || password.length == 0 ? target : target.with(new String(password));
        }
        write(YamlText.of(
                GeneratedConfig.from(target, ConnInfo.parameters(dsn), hostName(), ownAddress()), path -> ""));
        return 0;
    }

    /** Writes the text to standard output, or to the file with mode 0600 because it may contain passwords. */
    private void write(String text) throws IOException {
        if (file.isEmpty()) {
            out.print(text);
            return;
        }
        AtomicFiles.overwrite(
                file.get(), text.getBytes(StandardCharsets.UTF_8), AtomicFiles.PRIVATE_FILE, Optional.empty());
    }

    private static String hostName() {
        try {
            return InetAddress.getLocalHost().getHostName();
        } catch (UnknownHostException e) {
            return GeneratedConfig.FIXME;
        }
    }

    private static String ownAddress() {
        try {
            return InetAddress.getLocalHost().getHostAddress();
        } catch (UnknownHostException e) {
            return GeneratedConfig.FIXME;
        }
    }
}
