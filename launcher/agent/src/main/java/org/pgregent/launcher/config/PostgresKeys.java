package org.pgregent.launcher.config;

import static org.pgregent.launcher.config.Key.flag;
import static org.pgregent.launcher.config.Key.key;
import static org.pgregent.launcher.config.Key.reloading;
import static org.pgregent.launcher.config.Key.text;

import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.function.Predicate;
import java.util.function.UnaryOperator;
import java.util.stream.Stream;
import org.pgregent.core.model.FlagKey;
import org.pgregent.core.model.NumberKey;
import org.pgregent.launcher.config.Key.Draft;

/** The section {@code postgresql}. What the cluster's configuration may set of it too is {@link #shared}. */
final class PostgresKeys {

    private static final List<String> ROLES = List.of("primary", "replica", "standby_leader");

    static final List<Key> ALL = Stream.of(place(), underTheNodes(), users(), shared(), old())
            .flatMap(List::stream)
            .map(Draft::build)
            .toList();

    private PostgresKeys() {}

    /** The names right below {@code postgresql} of the keys that are wanted and that this version uses. */
    static List<String> names(List<Draft> drafts, Predicate<Key> wanted) {
        return drafts.stream()
                .map(Draft::build)
                .filter(key -> key.use() == Key.Use.USED && wanted.test(key))
                .map(key -> key.path().split("\\.")[1])
                .distinct()
                .toList();
    }

    private static List<Draft> place() {
        return List.of(
                text("postgresql.listen", "addresses and port; * stands for all; PostgreSQL takes it at its next start")
                        .required()
                        .reloads()
                        .env(),
                text("postgresql.connect_address", "where others reach it; published")
                        .usually("the first address of listen")
                        .reloads()
                        .env(),
                text("postgresql.proxy_address", "address of a proxy, published as proxy_url")
                        .reloads()
                        .env(),
                text("postgresql.data_dir", "data folder").required().env(),
                text("postgresql.config_dir", "folder of postgresql.conf, pg_hba.conf and pg_ident.conf")
                        .usually("data_dir")
                        .env(),
                text("postgresql.pgpass", "password file for programs; written by the agent")
                        .usually("~/pgpass")
                        .env());
    }

    /** How the agent runs and reaches its server. The cluster's configuration may say it for the nodes that do not. */
    static List<Draft> underTheNodes() {
        List<Draft> drafts = new ArrayList<>(List.of(
                text("postgresql.config_base_name", "base name of postgresql.conf")
                        .or("postgresql"),
                text("postgresql.bin_dir", "folder of PostgreSQL's programs")
                        .usually("PATH and the usual places")
                        .reloads()
                        .env(),
                text("postgresql.database", "database of the agent's own connections")
                        .or("postgres")
                        .reloads(),
                flag("postgresql.use_unix_socket", "connect as superuser by a socket")
                        .or(false)
                        .reloads(),
                flag("postgresql.use_unix_socket_repl", "connect for replication by a socket")
                        .or(false)
                        .reloads(),
                text("postgresql.krbsrvname", "Kerberos service of PostgreSQL, where users log in by Kerberos")
                        .usually("postgres")
                        .reloads()));
        drafts.addAll(programs());
        return drafts;
    }

    private static List<Draft> users() {
        List<Draft> drafts = new ArrayList<>();
        for (String user : List.of("superuser", "replication", "rewind")) {
            String at = "postgresql.authentication." + user;
            String prefix = user.toUpperCase(Locale.ROOT) + "_";
            Draft name = text(at + ".username", "the user").env(prefix + "USERNAME");
            drafts.add((user.equals("rewind") ? name.usually("superuser") : name.required()).reloads());
            drafts.add(text(at + ".password", "its password").secret().reloads().env(prefix + "PASSWORD"));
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
                    .forEach(name2 -> {
                        Draft draft = text(at + "." + name2, "as libpq has it")
                                .reloads()
                                .env(prefix + name2.toUpperCase(Locale.ROOT));
                        drafts.add(name2.equals("sslpassword") ? draft.secret() : draft);
                    });
            drafts.add(text(
                            at + ".require_auth",
                            "as libpq has it; '!password' sends no password in clear, '' allows it (our own key, without a variable)")
                    .usually("by pg_hba.conf")
                    .reloads());
        }
        return drafts;
    }

    private static List<Draft> programs() {
        List<Draft> drafts = new ArrayList<>();
        for (String program :
                List.of("pg_ctl", "initdb", "pg_controldata", "pg_basebackup", "postgres", "pg_isready", "pg_rewind")) {
            Draft draft = text("postgresql.bin_name." + program, "other name of this program")
                    .env("POSTGRESQL_BIN_" + program.toUpperCase(Locale.ROOT));
            drafts.add(program.equals("pg_isready") ? draft.none("not run: the server is asked itself") : draft);
        }
        return drafts;
    }

    /** What a node's file and the cluster's configuration both may set. */
    static List<Draft> shared() {
        List<Draft> drafts = new ArrayList<>();
        drafts.add(key(
                        Kind.MAP,
                        "postgresql.parameters",
                        "parameters of PostgreSQL; those the agent controls count only in the"
                                + " cluster's configuration")
                .reloads());
        drafts.add(key(Kind.LIST, "postgresql.pg_hba", "whole content of pg_hba.conf")
                .reloads());
        drafts.add(key(Kind.LIST, "postgresql.pg_ident", "whole content of pg_ident.conf")
                .reloads());
        for (String role : ROLES) {
            UnaryOperator<Draft> use = draft -> role.equals("standby_leader")
                    ? draft.none("standby clusters come with a later version, so no node has this role")
                    : draft.reloads();
            drafts.add(use.apply(key(Kind.MAP, "postgresql.parameters_" + role, "over parameters in that role")));
            drafts.add(use.apply(key(Kind.LIST, "postgresql.pg_hba_" + role, "in place of pg_hba in that role")));
            drafts.add(use.apply(key(Kind.LIST, "postgresql.pg_ident_" + role, "in place of pg_ident in that role")));
        }
        drafts.addAll(reloading(
                key(Kind.MAP, "postgresql.recovery_conf", "settings of a standby, such as restore_command"),
                text("postgresql.custom_conf", "file included in place of postgresql.base.conf"),
                key(
                        Kind.MAP,
                        "postgresql.callbacks",
                        "commands on_start, on_stop, on_restart, on_reload, on_role_change"),
                key(Kind.LIST, "postgresql.create_replica_methods", "ways to clone, in order")
                        .usually("basebackup alone"),
                key(Kind.LIST, "postgresql.create_replica_method", "old name of create_replica_methods"),
                key(Kind.OPTIONS, "postgresql.basebackup", "options of pg_basebackup"),
                key(Kind.OPTIONS, "postgresql.rewind", "options of pg_rewind"),
                Key.of(
                        NumberKey.PG_CTL_TIMEOUT,
                        "seconds to wait for a replica's start; it goes on starting after them"),
                Key.of(FlagKey.USE_PG_REWIND, "bring an old primary back with pg_rewind"),
                Key.of(FlagKey.REMOVE_ON_REWIND_FAILURE, "clone again when pg_rewind failed"),
                Key.of(FlagKey.REMOVE_ON_DIVERGED_TIMELINES, "clone again when pg_rewind is not possible"),
                text("postgresql.pre_promote", "command run before a promotion; if it fails, another node leads"),
                text(
                        "postgresql.before_stop",
                        "command run before PostgreSQL is stopped, while the lease leaves time for it")));
        return drafts;
    }

    private static List<Draft> old() {
        return List.of(
                text("postgresql.name", "old place of name"),
                key(Kind.MAP, "postgresql.superuser", "old place of authentication.superuser"),
                key(Kind.MAP, "postgresql.replication", "old place of authentication.replication"),
                key(Kind.ANY, "postgresql.pg_rewind", "old form of use_pg_rewind and authentication.superuser"),
                flag("postgresql.use_slots", "slots for members")
                        .none("it belongs to the whole cluster: set it in its configuration"));
    }
}
