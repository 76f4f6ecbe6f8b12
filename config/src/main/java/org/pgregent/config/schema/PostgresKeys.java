package org.pgregent.config.schema;

import static org.pgregent.config.schema.Key.flag;
import static org.pgregent.config.schema.Key.key;
import static org.pgregent.config.schema.Key.reloading;
import static org.pgregent.config.schema.Key.text;

import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.function.Predicate;
import java.util.stream.Stream;
import org.pgregent.core.model.FlagKey;
import org.pgregent.core.model.NumberKey;

/**
 * The schema of the {@code postgresql} section. The keys in {@link #shared} may also be set in the dynamic
 * configuration.
 */
public final class PostgresKeys {

    private static final List<String> ROLES = List.of("primary", "replica", "standby_leader");

    static final List<Key> ALL = Stream.of(locations(), withClusterWideDefaults(), users(), shared(), legacy())
            .flatMap(List::stream)
            .map(Key.Builder::build)
            .toList();

    private PostgresKeys() {}

    /** Returns the name below {@code postgresql} (x in {@code postgresql.x.y}) of each supported, matching key. */
    public static List<String> names(List<Key.Builder> builders, Predicate<Key> wanted) {
        return builders.stream()
                .map(Key.Builder::build)
                .filter(key -> key.use() == Key.Use.USED && wanted.test(key))
                .map(key -> key.path().split("\\.")[1])
                .distinct()
                .toList();
    }

    private static List<Key.Builder> locations() {
        return List.of(
                text(
                                "postgresql.listen",
                                "addresses and port that PostgreSQL listens on;"
                                        + " * means all addresses; a change requires a PostgreSQL restart")
                        .required()
                        .reloads()
                        .env(),
                text(
                                "postgresql.connect_address",
                                "host:port at which other nodes and clients reach PostgreSQL; published in the DCS")
                        .defaultDescription("the first address of listen")
                        .reloads()
                        .env(),
                text("postgresql.proxy_address", "address of a proxy, published as proxy_url")
                        .reloads()
                        .env(),
                text("postgresql.data_dir", "PostgreSQL data directory")
                        .required()
                        .env(),
                text(
                                "postgresql.bin_dir_template",
                                "directory of another major version's executables, with {major_version} for its number")
                        .defaultDescription("bin_dir, with that number in place of its own")
                        .reloads(),
                text("postgresql.config_dir", "directory of postgresql.conf, pg_hba.conf and pg_ident.conf")
                        .defaultDescription("data_dir")
                        .env(),
                text("postgresql.pgpass", "password file that the agent writes for PostgreSQL's programs")
                        .defaultDescription("~/pgpass")
                        .env());
    }

    /**
     * Returns the keys that control how the agent runs and connects to PostgreSQL. The dynamic configuration may supply
     * their defaults.
     */
    public static List<Key.Builder> withClusterWideDefaults() {
        List<Key.Builder> builders = new ArrayList<>(List.of(
                text("postgresql.config_base_name", "base name of postgresql.conf")
                        .withDefault("postgresql"),
                text("postgresql.bin_dir", "directory of the PostgreSQL executables")
                        .defaultDescription("PATH and the standard installation directories")
                        .reloads()
                        .env(),
                text("postgresql.database", "database that the agent connects to")
                        .withDefault("postgres")
                        .reloads(),
                flag("postgresql.use_unix_socket", "use a Unix-domain socket for the agent's superuser connections")
                        .withDefault(false)
                        .reloads(),
                flag("postgresql.use_unix_socket_repl", "use a Unix-domain socket for local replication connections")
                        .withDefault(false)
                        .reloads(),
                text("postgresql.krbsrvname", "Kerberos service name of PostgreSQL, for GSSAPI authentication")
                        .defaultDescription("postgres")
                        .reloads()));
        builders.addAll(programs());
        return builders;
    }

    private static List<Key.Builder> users() {
        List<Key.Builder> builders = new ArrayList<>();
        for (String user : List.of("superuser", "replication", "rewind")) {
            String at = "postgresql.authentication." + user;
            String prefix = user.toUpperCase(Locale.ROOT) + "_";
            Key.Builder name =
                    text(at + ".username", "name of the " + user + " role").env(prefix + "USERNAME");
            builders.add((user.equals("rewind") ? name.defaultDescription("superuser") : name.required()).reloads());
            builders.add(text(at + ".password", "password of the " + user + " role")
                    .secret()
                    .reloads()
                    .env(prefix + "PASSWORD"));
            List.of(
                            "sslmode",
                            "sslcert",
                            "sslkey",
                            "sslpassword",
                            "sslrootcert",
                            "sslcrl",
                            "sslcrldir",
                            "gssencmode",
                            "channel_binding",
                            "sslnegotiation")
                    .forEach(option -> {
                        Key.Builder builder = text(at + "." + option, "libpq connection parameter " + option)
                                .reloads()
                                .env(prefix + option.toUpperCase(Locale.ROOT));
                        builders.add(option.equals("sslpassword") ? builder.secret() : builder);
                    });
            builders.add(text(
                            at + ".require_auth",
                            "libpq connection parameter; '!password' forbids clear-text passwords,"
                                    + " '' allows them (specific to pgregent)")
                    .defaultDescription("derived from pg_hba.conf")
                    .reloads());
        }
        return builders;
    }

    private static List<Key.Builder> programs() {
        List<Key.Builder> builders = new ArrayList<>();
        for (String program :
                List.of("pg_ctl", "initdb", "pg_controldata", "pg_basebackup", "postgres", "pg_isready", "pg_rewind")) {
            Key.Builder builder = text(
                            "postgresql.bin_name." + program, "alternative name of the " + program + " executable")
                    .env("POSTGRESQL_BIN_" + program.toUpperCase(Locale.ROOT));
            builders.add(
                    program.equals("pg_isready")
                            ? builder.noEffect("the agent probes the server directly and never runs pg_isready")
                            : builder);
        }
        return builders;
    }

    /** Returns the keys that both the local and the dynamic configuration may set. */
    public static List<Key.Builder> shared() {
        List<Key.Builder> builders = new ArrayList<>();
        builders.add(key(
                        Kind.MAP,
                        "postgresql.parameters",
                        "PostgreSQL parameters;"
                                + " those that the agent controls are taken only from the dynamic configuration")
                .reloads());
        builders.add(key(Kind.LIST, "postgresql.pg_hba", "complete contents of pg_hba.conf")
                .reloads());
        builders.add(key(Kind.LIST, "postgresql.pg_ident", "complete contents of pg_ident.conf")
                .reloads());
        for (String role : ROLES) {
            builders.addAll(reloading(
                    key(
                            Kind.MAP,
                            "postgresql.parameters_" + role,
                            "overrides entries of parameters in the role " + role),
                    key(Kind.LIST, "postgresql.pg_hba_" + role, "replaces pg_hba in the role " + role),
                    key(Kind.LIST, "postgresql.pg_ident_" + role, "replaces pg_ident in the role " + role)));
        }
        builders.addAll(reloading(
                key(Kind.MAP, "postgresql.recovery_conf", "recovery settings of a standby, such as restore_command"),
                text("postgresql.custom_conf", "file that postgresql.conf includes instead of postgresql.base.conf"),
                key(
                        Kind.MAP,
                        "postgresql.callbacks",
                        "callback commands: on_start, on_stop, on_restart, on_reload, on_role_change"),
                key(
                                Kind.LIST,
                                "postgresql.create_replica_methods",
                                "methods for creating a standby, tried in this order")
                        .defaultDescription("only basebackup"),
                key(Kind.LIST, "postgresql.create_replica_method", "legacy name of create_replica_methods"),
                key(Kind.OPTIONS, "postgresql.basebackup", "options passed to pg_basebackup"),
                key(Kind.OPTIONS, "postgresql.rewind", "options passed to pg_rewind"),
                Key.of(
                        NumberKey.PG_CTL_TIMEOUT,
                        "seconds to wait for a standby to start;" + " the startup is not aborted after this timeout"),
                Key.of(
                        NumberKey.RESTORE_COMMAND_TIMEOUT,
                        "seconds after which a standby stops waiting for restore_command, and streams or is"
                                + " promoted without it; 0 waits forever, as a standby cluster does"),
                Key.of(FlagKey.USE_PG_REWIND, "use pg_rewind to rejoin a former primary as a standby"),
                Key.of(FlagKey.REMOVE_ON_REWIND_FAILURE, "reinitialize the data directory if pg_rewind fails"),
                Key.of(
                        FlagKey.REMOVE_ON_DIVERGED_TIMELINES,
                        "reinitialize the data directory if the timelines"
                                + " have diverged and pg_rewind cannot be used"),
                text(
                        "postgresql.pre_promote",
                        "command run before a promotion; if it fails,"
                                + " the node is not promoted and another may take over"),
                text(
                        "postgresql.before_stop",
                        "command run before PostgreSQL is stopped,"
                                + " if enough time remains before the leader lease expires")));
        return builders;
    }

    private static List<Key.Builder> legacy() {
        return List.of(
                text("postgresql.name", "legacy location of the top-level key name"),
                key(Kind.MAP, "postgresql.superuser", "legacy location of authentication.superuser"),
                key(Kind.MAP, "postgresql.replication", "legacy location of authentication.replication"),
                key(Kind.ANY, "postgresql.pg_rewind", "legacy form of use_pg_rewind and authentication.superuser"),
                flag("postgresql.use_slots", "maintain a replication slot for each member")
                        .noEffect("it is a cluster-wide setting; set it in the dynamic configuration"));
    }
}
