package org.pgregent.pg.config;

import static java.util.Objects.requireNonNull;

import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Collections;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import java.util.SortedMap;
import java.util.TreeMap;
import org.pgregent.core.model.NodeName;
import org.pgregent.core.model.ReplicaMethod;

/**
 * What this node's own configuration says of its PostgreSQL.
 *
 * @param scope becomes cluster_name
 * @param database for the agent's own connections, and the one published
 * @param parameters the local GUCs; those the agent controls are ignored
 * @param pgHba the whole pg_hba.conf, if not empty
 * @param pgIdent the whole pg_ident.conf, if not empty
 * @param recoveryConf recovery settings of a standby, such as restore_command
 * @param customConf included instead of postgresql.base.conf
 */
public record PgConfig(
        String scope,
        NodeName name,
        Network network,
        Folders folders,
        Authentication authentication,
        String database,
        SortedMap<String, String> parameters,
        List<String> pgHba,
        List<String> pgIdent,
        Map<String, String> recoveryConf,
        Bootstrap bootstrap,
        Optional<String> customConf) {

    /** A place to connect to; an IPv6 address stands here without its brackets. */
    public record HostPort(String host, int port) {
        public HostPort {
            require(!host.isEmpty(), "a host must not be empty");
            require(port > 0 && port < 65536, "a port lies between 1 and 65535, not " + port);
        }

        @Override
        public String toString() {
            return (host.contains(":") ? "[" + host + "]" : host) + ":" + port;
        }
    }

    /**
     * @param listen {@code listen_addresses} as PostgreSQL takes it
     * @param connect where other members reach this one
     * @param socket whether the agent itself connects through a socket in the file system, where the server has one
     * @param replicationSocket the same for the replication protocol
     */
    public record Network(List<String> listen, int port, HostPort connect, boolean socket, boolean replicationSocket) {

        public Network(List<String> listen, int port, HostPort connect) {
            this(listen, port, connect, false, false);
        }

        public Network {
            listen = List.copyOf(listen);
            require(!listen.isEmpty(), "postgresql.listen names no address");
            require(port > 0 && port < 65536, "a port lies between 1 and 65535, not " + port);
            requireNonNull(connect, "connect");
        }

        /** Where the agent itself connects. */
        public HostPort local() {
            boolean loopback = listen.stream().anyMatch(List.of("*", "localhost", "0.0.0.0", "127.0.0.1")::contains);
            return new HostPort(loopback ? "localhost" : listen.get(0), port);
        }
    }

    /**
     * @param configDir where postgresql.conf, pg_hba.conf and pg_ident.conf live; often the data folder itself
     * @param stateDir the agent's own folder for this data folder, private, on a disk that survives a restart
     * @param binDir where PostgreSQL's programs are; empty to look in PATH and the usual places
     * @param binNames other names for some of the programs
     * @param pgpass the file with passwords for programs; written by the agent
     * @param confName the name of postgresql.conf without its ending
     */
    public record Folders(
            Path dataDir,
            Path configDir,
            Path stateDir,
            Optional<Path> binDir,
            Map<String, String> binNames,
            Path pgpass,
            String confName) {
        public Folders {
            require(dataDir.isAbsolute(), "postgresql.data_dir must be an absolute path, is '" + dataDir + "'");
            require(configDir.isAbsolute(), "postgresql.config_dir must be an absolute path, is '" + configDir + "'");
            require(stateDir.isAbsolute(), "the state folder must be an absolute path, is '" + stateDir + "'");
            require(!stateDir.startsWith(dataDir), "the state folder must not lie in the data folder");
            requireNonNull(binDir, "binDir");
            binNames = Map.copyOf(binNames);
            requireNonNull(pgpass, "pgpass");
            require(
                    confName.matches("[^/\\s]+"),
                    "postgresql.config_base_name is a file's name without its ending, such as postgresql, not '"
                            + confName + "'");
        }
    }

    /**
     * A user and how it connects.
     *
     * @param options connection keys beside user and password, such as {@code sslmode}, by libpq's names
     */
    public record Credentials(String username, Optional<String> password, Map<String, String> options) {
        public Credentials {
            require(!username.isEmpty(), "a user name must not be empty");
            requireNonNull(password, "password");
            options = Collections.unmodifiableMap(new LinkedHashMap<>(options));
        }

        /** The password stays out of logs. */
        @Override
        public String toString() {
            return username;
        }
    }

    /** The rewind user is the superuser when the configuration names none. */
    public record Authentication(Credentials superuser, Credentials replication, Credentials rewind) {
        public Authentication {
            requireNonNull(superuser, "superuser");
            requireNonNull(replication, "replication");
            requireNonNull(rewind, "rewind");
        }
    }

    /**
     * @param initdb options as {@code name} or {@code name=value}, without dashes
     * @param pgHba lines appended to initdb's pg_hba.conf when no other list is given
     * @param custom makes the data in place of initdb
     * @param postBootstrap run when the data is there, before clients may connect
     */
    public record Bootstrap(
            List<String> initdb, List<String> pgHba, Optional<CustomBootstrap> custom, Optional<String> postBootstrap) {
        public Bootstrap {
            initdb = List.copyOf(initdb);
            pgHba = List.copyOf(pgHba);
            requireNonNull(custom, "custom");
            requireNonNull(postBootstrap, "postBootstrap");
        }

        /** By initdb alone. */
        public Bootstrap(List<String> initdb, List<String> pgHba) {
            this(initdb, pgHba, Optional.empty(), Optional.empty());
        }
    }

    /**
     * A command that makes a new cluster's data, such as from a backup.
     *
     * @param name of its section under {@code bootstrap}
     * @param options what else that section says, by name, for the command
     * @param told whether it is told scope and data folder too
     * @param keepRecoverySettings the server recovers as the command has prepared it
     * @param recovery settings for the recovery before the first start; none where there is nothing to recover
     */
    public record CustomBootstrap(
            String name,
            String command,
            Map<String, Object> options,
            boolean told,
            boolean keepRecoverySettings,
            Map<String, String> recovery) {
        public CustomBootstrap {
            require(!command.isBlank(), "bootstrap." + name + ".command must not be empty");
            options = Collections.unmodifiableMap(new LinkedHashMap<>(options));
            recovery = Collections.unmodifiableMap(new LinkedHashMap<>(recovery));
        }

        public List<String> arguments(String scope, Path dataDir) {
            List<String> arguments = new ArrayList<>();
            if (told) {
                arguments.add(ReplicaMethod.argument("scope", scope));
                arguments.add(ReplicaMethod.argument("datadir", dataDir));
            }
            options.forEach((key, value) -> arguments.add(ReplicaMethod.argument(key, value)));
            return arguments;
        }
    }

    public PgConfig {
        require(!scope.isEmpty(), "the scope must not be empty");
        requireNonNull(name, "name");
        requireNonNull(network, "network");
        requireNonNull(folders, "folders");
        requireNonNull(authentication, "authentication");
        require(!database.isEmpty(), "postgresql.database must not be empty");
        parameters = Collections.unmodifiableSortedMap(new TreeMap<>(parameters));
        pgHba = List.copyOf(pgHba);
        pgIdent = List.copyOf(pgIdent);
        recoveryConf = Collections.unmodifiableMap(new LinkedHashMap<>(recoveryConf));
        requireNonNull(bootstrap, "bootstrap");
        requireNonNull(customConf, "customConf");
    }

    /** Whether the agent controls that parameter, so that {@link #parameters} cannot set it. */
    public static boolean isControlled(String parameter) {
        return Gucs.isProtected(parameter.toLowerCase(Locale.ROOT));
    }

    public Path dataDir() {
        return folders.dataDir();
    }

    private static void require(boolean condition, String message) {
        if (!condition) {
            throw new IllegalArgumentException(message);
        }
    }
}
