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
import org.pgregent.core.model.HostAndPort;
import org.pgregent.core.model.NodeName;
import org.pgregent.core.model.ReplicaMethod;

/**
 * The PostgreSQL settings from this node's local configuration.
 *
 * @param parameters the local GUCs; those that the agent controls are ignored
 * @param pgHba the whole pg_hba.conf, if not empty (likewise {@code pgIdent})
 */
public record PgConfig(
        String scope,
        NodeName name,
        Network network,
        Directories directories,
        Authentication authentication,
        String database,
        SortedMap<String, String> parameters,
        List<String> pgHba,
        List<String> pgIdent,
        Map<String, String> recoveryConf,
        Bootstrap bootstrap,
        Optional<String> customConf) {

    /**
     * @param listen the entries of {@code listen_addresses}
     * @param connect the address at which other members reach this server
     * @param socket whether the agent connects through a Unix socket, if the server has one
     * @param replicationSocket whether the agent's replication connections use a Unix socket
     */
    public record Network(
            List<String> listen, int port, HostAndPort connect, boolean socket, boolean replicationSocket) {

        public Network(List<String> listen, int port, HostAndPort connect) {
            this(listen, port, connect, false, false);
        }

        public Network {
            listen = List.copyOf(listen);
            require(!listen.isEmpty(), "postgresql.listen must contain an address");
            require(port > 0 && port < 65536, "a port must be between 1 and 65535, not " + port);
            requireNonNull(connect, "connect");
        }

        public HostAndPort local() {
            boolean loopback = listen.stream().anyMatch(List.of("*", "localhost", "0.0.0.0", "127.0.0.1")::contains);
            return new HostAndPort(loopback ? "localhost" : listen.get(0), port);
        }
    }

    /**
     * @param stateDir the agent's private state directory for this data directory, on persistent storage
     * @param confName the name of postgresql.conf without its extension
     */
    public record Directories(
            Path dataDir,
            Path configDir,
            Path stateDir,
            Optional<Path> binDir,
            Map<String, String> binNames,
            Path pgpass,
            String confName,
            Optional<String> binDirTemplate) {
        public Directories(
                Path dataDir,
                Path configDir,
                Path stateDir,
                Optional<Path> binDir,
                Map<String, String> binNames,
                Path pgpass,
                String confName) {
            this(dataDir, configDir, stateDir, binDir, binNames, pgpass, confName, Optional.empty());
        }

        public Directories {
            require(dataDir.isAbsolute(), "postgresql.data_dir must be an absolute path, is '" + dataDir + "'");
            require(configDir.isAbsolute(), "postgresql.config_dir must be an absolute path, is '" + configDir + "'");
            require(stateDir.isAbsolute(), "the state directory must be an absolute path, is '" + stateDir + "'");
            require(!stateDir.startsWith(dataDir), "the state directory must not be inside the data directory");
            requireNonNull(binDir, "binDir");
            binNames = Map.copyOf(binNames);
            requireNonNull(pgpass, "pgpass");
            require(
                    confName.matches("[^/\\s]+"),
                    "postgresql.config_base_name must be a file name without extension, such as postgresql, not '"
                            + confName + "'");
        }
    }

    /** A database user. {@code options} holds further libpq connection keywords, such as sslmode. */
    public record Credentials(String username, Optional<String> password, Map<String, String> options) {
        public Credentials {
            require(!username.isEmpty(), "a user name must not be empty");
            requireNonNull(password, "password");
            options = Collections.unmodifiableMap(new LinkedHashMap<>(options));
        }

        @Override
        public String toString() {
            return username;
        }
    }

    /** The agent's database users. The rewind user defaults to the superuser. */
    public record Authentication(Credentials superuser, Credentials replication, Credentials rewind) {
        public Authentication {
            requireNonNull(superuser, "superuser");
            requireNonNull(replication, "replication");
            requireNonNull(rewind, "rewind");
        }
    }

    /**
     * @param initdb initdb options as {@code name} or {@code name=value}, without dashes
     * @param pgHba lines appended to initdb's pg_hba.conf unless {@code postgresql.pg_hba} is set
     */
    public record Bootstrap(
            List<String> initdb, List<String> pgHba, Optional<CustomBootstrap> custom, Optional<String> postBootstrap) {
        public Bootstrap {
            initdb = List.copyOf(initdb);
            pgHba = List.copyOf(pgHba);
            requireNonNull(custom, "custom");
            requireNonNull(postBootstrap, "postBootstrap");
        }

        public Bootstrap(List<String> initdb, List<String> pgHba) {
            this(initdb, pgHba, Optional.empty(), Optional.empty());
        }
    }

    /**
     * A command that creates the data directory of a new cluster, for example from a backup.
     *
     * @param options the other keys of the section {@code bootstrap.NAME}, passed as arguments
     * @param keepRecoverySettings whether the recovery settings written by the command are kept
     * @param recovery the settings for the initial recovery; empty if no recovery is needed
     */
    public record CustomBootstrap(
            String name,
            String command,
            Map<String, Object> options,
            boolean passesScopeAndDataDir,
            boolean keepRecoverySettings,
            Map<String, String> recovery) {
        public CustomBootstrap {
            require(!command.isBlank(), "bootstrap." + name + ".command must not be empty");
            options = Collections.unmodifiableMap(new LinkedHashMap<>(options));
            recovery = Collections.unmodifiableMap(new LinkedHashMap<>(recovery));
        }

        public List<String> arguments(String scope, Path dataDir) {
            List<String> arguments = new ArrayList<>();
            if (passesScopeAndDataDir) {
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
        requireNonNull(directories, "directories");
        requireNonNull(authentication, "authentication");
        require(!database.isEmpty(), "postgresql.database must not be empty");
        parameters = Collections.unmodifiableSortedMap(new TreeMap<>(parameters));
        pgHba = List.copyOf(pgHba);
        pgIdent = List.copyOf(pgIdent);
        recoveryConf = Collections.unmodifiableMap(new LinkedHashMap<>(recoveryConf));
        requireNonNull(bootstrap, "bootstrap");
        requireNonNull(customConf, "customConf");
    }

    public static boolean isControlled(String parameter) {
        return Gucs.isProtected(parameter.toLowerCase(Locale.ROOT));
    }

    public Path dataDir() {
        return directories.dataDir();
    }

    private static void require(boolean condition, String message) {
        if (!condition) {
            throw new IllegalArgumentException(message);
        }
    }
}
