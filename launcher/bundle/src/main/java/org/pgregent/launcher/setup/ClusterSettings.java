package org.pgregent.launcher.setup;

import java.security.SecureRandom;
import java.util.HexFormat;

/** The settings and secrets that all nodes share. */
record ClusterSettings(
        String scope, int postgresVersion, String quorumSecret, User rest, User superuser, User replication) {

    record User(String name, String password) {
        private static final User NONE = new User("", "");

        /** Omits the password. */
        @Override
        public String toString() {
            return name;
        }
    }

    /** Generates the secrets. An adopted database gets new roles, so that no existing password changes. */
    static ClusterSettings generate(String scope, int postgresVersion, boolean adopted) {
        Node.requireName("cluster name", scope);
        return new ClusterSettings(
                scope,
                postgresVersion,
                secret(),
                new User("regent", secret()),
                new User(adopted ? "pgregent" : "postgres", secret()),
                new User(adopted ? "pgregent_replicator" : "replicator", secret()));
    }

    private static String secret() {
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
