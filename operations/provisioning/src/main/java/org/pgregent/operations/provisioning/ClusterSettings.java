package org.pgregent.operations.provisioning;

import java.security.SecureRandom;
import java.util.HexFormat;
import org.pgregent.config.ClientConfig;
import org.postgresql.util.PasswordUtil;

/** The settings and secrets that all nodes share. */
public record ClusterSettings(
        String scope, int postgresVersion, String quorumSecret, User rest, User superuser, User replication) {

    public record User(String name, String password) {
        private static final User NONE = new User("", "");

        /** Returns the SCRAM verifier. SQL text must not have the password, because pg_stat_activity shows it. */
        public String verifier() {
            return PasswordUtil.encodeScramSha256(password.toCharArray());
        }

        /** Omits the password. */
        @Override
        public String toString() {
            return name;
        }
    }

    /** Generates the secrets. An adopted database gets new roles, so that no existing password changes. */
    public static ClusterSettings generate(String scope, int postgresVersion, boolean adopted) {
        Node.requireName("cluster name", scope);
        return new ClusterSettings(
                scope,
                postgresVersion,
                secret(),
                new User("regent", secret()),
                new User(adopted ? "pgregent" : "postgres", secret()),
                new User(adopted ? "pgregent_replicator" : "replicator", secret()));
    }

    /** Reads the settings of a database node. */
    public static ClusterSettings read(ClientConfig config, int postgresVersion) throws SetupException {
        return new ClusterSettings(
                LocalMachine.text(config, "scope"),
                postgresVersion,
                LocalMachine.text(config, "zookeeper.embedded.secret"),
                user(config, "restapi.authentication"),
                user(config, "postgresql.authentication.superuser"),
                user(config, "postgresql.authentication.replication"));
    }

    private static User user(ClientConfig config, String section) throws SetupException {
        return new User(
                LocalMachine.text(config, section + ".username"), LocalMachine.text(config, section + ".password"));
    }

    public ClusterSettings withNewSecrets() {
        return new ClusterSettings(
                scope,
                postgresVersion,
                secret(),
                new User(rest.name, secret()),
                new User(superuser.name, secret()),
                new User(replication.name, secret()));
    }

    public static String secret() {
        byte[] bytes = new byte[20];
        new SecureRandom().nextBytes(bytes);
        return HexFormat.of().formatHex(bytes);
    }

    /** Returns the settings that this node needs. A witness needs no passwords. */
    ClusterSettings neededBy(Node node) {
        return node.witness()
                ? new ClusterSettings(scope, postgresVersion, quorumSecret, User.NONE, User.NONE, User.NONE)
                : this;
    }

    /** Omits the secrets. */
    @Override
    public String toString() {
        return "settings of " + scope;
    }
}
