package org.pgregent.pg.sql;

import java.nio.charset.StandardCharsets;
import java.util.Optional;
import org.pgregent.pg.config.PgConfig;
import org.postgresql.util.PasswordUtil;

/**
 * The password of the included pooler's role. It is derived from a password that all nodes have, so it needs no
 * storage, and a rotation replaces it too.
 */
public final class PoolerPassword {

    public static final String ROLE = "pgregent_pooler";

    private static final String SALT = ROLE + "0";

    private PoolerPassword() {}

    /**
     * Returns the statement, on one line, that gives the role in restored data its present password. With the one from
     * before a rotation, the poolers could admit nobody, and anyone who has the old secrets could read the verifiers.
     */
    public static String afterRestore(PgConfig.Authentication users) {
        String value = secret(users)
                .map(secret -> "'" + verifier(derive(secret)) + "'")
                .orElse("NULL");
        return "DO $$ BEGIN IF pg_catalog.to_regrole('%s') IS NOT NULL THEN ALTER ROLE %s PASSWORD %s; END IF; END $$"
                .formatted(ROLE, ROLE, value);
    }

    /** Returns the password from which the pooler's is derived. */
    public static Optional<String> secret(PgConfig.Authentication users) {
        return users.superuser().password().or(users.replication()::password).filter(given -> !given.isEmpty());
    }

    /** Many iterations make it hard to guess the secret from the result. */
    public static String derive(String secret) {
        String verifier = scram(secret, 50_000);
        return verifier.substring(verifier.lastIndexOf(':') + 1).replaceAll("\\W", "");
    }

    /** With a fixed salt, the stored verifier shows whether the password is the current one. */
    public static String verifier(String password) {
        return scram(password, 4096);
    }

    private static String scram(String password, int iterations) {
        return PasswordUtil.encodeScramSha256(
                password.toCharArray(), iterations, SALT.getBytes(StandardCharsets.UTF_8));
    }
}
