package org.pgregent.config;

import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import org.pgregent.config.schema.Schema;
import org.pgregent.config.schema.Section;
import org.pgregent.core.model.Conversions;
import org.pgregent.core.model.HostAndPort;
import org.pgregent.core.model.NodeName;
import org.pgregent.core.model.ProgramOptions;
import org.pgregent.core.model.ProgramOptions.Program;
import org.pgregent.dcs.spi.HostPort;
import org.pgregent.host.StateEntry;
import org.pgregent.pg.config.PgConfig;
import org.pgregent.pg.config.PgConfig.Credentials;
import org.pgregent.pg.config.PgConfig.Network;

final class PostgresSection {

    /** The credential keys of a user in {@code authentication}. Its other keys are libpq connection parameters. */
    private static final Set<String> CREDENTIAL_KEYS = Set.of("username", "password");

    /** The keys of a custom bootstrap method that are not passed to its command as options. */
    private static final Set<String> RESERVED_BOOTSTRAP_KEYS =
            Set.of("command", "no_params", "keep_existing_recovery_conf", "recovery_conf");

    private final Section section;
    private final List<String> problems;

    PostgresSection(Section section, List<String> problems) {
        this.section = section;
        this.problems = problems;
    }

    Optional<Path> dataDir() {
        if (!section.has("data_dir")) {
            section.required("data_dir", "specify the PostgreSQL data directory, such as /var/lib/postgresql/15/ha");
        }
        Optional<Path> dataDir = section.path("data_dir");
        if (dataDir.isPresent() && dataDir.get().getFileName() == null) {
            section.problem("data_dir", "is the root directory", "specify a dedicated directory");
            return Optional.empty();
        }
        return dataDir;
    }

    /**
     * Parses the section and adds any errors to {@code problems}. After an error, the result is empty or must not be
     * used.
     */
    Optional<PgConfig> read(String scope, NodeName name, Path dataDir, Path stateDir, Section bootstrap) {
        // An invalid listen address has already been recorded. Continue with a placeholder to find further errors.
        Network network = network().orElse(new Network(List.of("localhost"), 5432, new HostAndPort("localhost", 5432)));
        Section authentication = section.section("authentication");
        Credentials superuser = credentials(authentication.section("superuser"), "postgres");
        Credentials replication = credentials(authentication.section("replication"), "replicator");
        Credentials rewind =
                authentication.has("rewind") ? credentials(authentication.section("rewind"), "rewind") : superuser;
        Map<String, String> parameters = new TreeMap<>();
        section.texts("parameters").forEach((key, value) -> parameters.put(key.toLowerCase(Locale.ROOT), value));
        // Only validate the pg_basebackup and pg_rewind options here; they are read again when they are needed.
        options(Program.BASEBACKUP, section);
        options(Program.REWIND, section);
        Map<String, String> programs = section.texts("bin_name");
        // The agent never runs pg_isready, and the schema marks this key as having no effect.
        programs.remove("pg_isready");
        try {
            PgConfig.Directories directories = new PgConfig.Directories(
                    dataDir,
                    section.path("config_dir").orElse(dataDir),
                    stateDir,
                    section.path("bin_dir"),
                    programs,
                    pgpass(stateDir),
                    section.textOrDefault("config_base_name"),
                    section.text("bin_dir_template"));
            return Optional.of(new PgConfig(
                    scope,
                    name,
                    network,
                    directories,
                    new PgConfig.Authentication(superuser, replication, rewind),
                    section.textOrDefault("database"),
                    new TreeMap<>(parameters),
                    section.lines("pg_hba"),
                    section.lines("pg_ident"),
                    section.texts("recovery_conf"),
                    new PgConfig.Bootstrap(
                            options(Program.INITDB, bootstrap),
                            bootstrap.lines("pg_hba"),
                            custom(bootstrap),
                            bootstrap.text("post_bootstrap").or(() -> bootstrap.text("post_init"))),
                    section.text("custom_conf")));
        } catch (IllegalArgumentException refused) {
            problems.add("postgresql: " + refused.getMessage() + ": correct the setting");
            return Optional.empty();
        }
    }

    private List<String> options(Program program, Section holder) {
        ProgramOptions options = ProgramOptions.of(program, holder.values());
        options.refused().forEach(why -> problems.add(why + ": remove the option"));
        return options.accepted();
    }

    /**
     * Returns the custom method that {@code bootstrap.method} names, or empty (use initdb) if it defines no command.
     */
    private static Optional<PgConfig.CustomBootstrap> custom(Section bootstrap) {
        String name = bootstrap.textOrDefault("method");
        if (name.equals("initdb")) {
            return Optional.empty();
        }
        Section method = bootstrap.section(name);
        return method.text("command").map(command -> {
            Map<String, Object> options = new LinkedHashMap<>(method.values());
            options.keySet().removeAll(RESERVED_BOOTSTRAP_KEYS);
            return new PgConfig.CustomBootstrap(
                    name,
                    command,
                    options,
                    !method.flag("no_params"),
                    method.flag("keep_existing_recovery_conf"),
                    method.texts("recovery_conf"));
        });
    }

    private Optional<Network> network() {
        String listen = section.required(
                "listen", "specify the address and port that PostgreSQL listens on, such as 10.0.0.1:5432");
        if (listen.isEmpty()) {
            return Optional.empty();
        }
        int lastComma = listen.lastIndexOf(',');
        Optional<HostPort> last = HostPort.parseLenient(listen.substring(lastComma + 1), 5432);
        if (last.isEmpty() || last.get().host().isEmpty() || listen.strip().startsWith(",")) {
            section.problem(
                    "listen", "is not address[,address...]:port", "use a value such as 127.0.0.1,10.0.0.1:5432");
            return Optional.empty();
        }
        List<String> hosts = new java.util.ArrayList<>();
        if (lastComma >= 0) {
            Arrays.stream(listen.substring(0, lastComma).split(","))
                    .map(String::trim)
                    .forEach(hosts::add);
        }
        hosts.add(last.get().host());
        if (hosts.contains("*") && hosts.size() > 1) {
            section.problem(
                    "listen", "combines '*' with other addresses", "use * alone, because it means all addresses");
        }
        Network listenOnly = new Network(
                hosts,
                last.get().port(),
                new HostAndPort("localhost", last.get().port()));
        Optional<HostPort> connect = section.text("connect_address").flatMap(text -> {
            Optional<HostPort> address = HostPort.parseLenient(text, 5432);
            if (address.isEmpty() || address.get().isWildcard()) {
                section.problem(
                        "connect_address", "is not an address that other nodes can connect to", "use host:port");
                return Optional.empty();
            }
            return address;
        });
        HostAndPort connectAddress =
                connect.map(a -> new HostAndPort(a.host(), a.port())).orElse(listenOnly.local());
        return Optional.of(new Network(
                hosts,
                listenOnly.port(),
                connectAddress,
                section.flag("use_unix_socket"),
                section.flag("use_unix_socket_repl")));
    }

    private Credentials credentials(Section user, String example) {
        String name = user.required("username", "specify the user name, such as " + example);
        Map<String, String> options = new LinkedHashMap<>();
        user.values().forEach((key, value) -> {
            if (value != null
                    && !CREDENTIAL_KEYS.contains(key)
                    && Schema.local().describes(user.at(key))) {
                options.put(key, Conversions.text(value));
            }
        });
        section.text("krbsrvname").ifPresent(service -> options.put("krbsrvname", service));
        return new Credentials(name.isEmpty() ? example : name, user.text("password"), options);
    }

    /** Returns the pgpass path: by default {@code ~/pgpass}, or in the state directory if home is not writable. */
    private Path pgpass(Path stateDir) {
        Path home = Path.of(System.getProperty("user.home", "/"));
        return section.path("pgpass")
                .orElse(Files.isWritable(home) ? home.resolve("pgpass") : StateEntry.PASSWORDS.in(stateDir));
    }
}
