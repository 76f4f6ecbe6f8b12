package org.pgregent.pg.sql;

import java.nio.charset.StandardCharsets;
import java.util.Optional;
import org.pgregent.pg.config.PgConfig;
import org.postgresql.util.PasswordUtil;

/**
 * The password of the role that the included PgBouncer uses. It is derived from the superuser's password, or else the
 * replication password. It therefore need not be stored, and changes whenever that password is rotated.
 */
public final class PoolerPassword {

    public static final String ROLE = "pgregent_pooler";

    private static final String SALT = ROLE + "0";

    private PoolerPassword() {}

    /**
     * Returns a one-line SQL statement that sets the role's current password after a restore. The backup may contain a
     * password from before a rotation. If that stayed, PgBouncer could not authenticate clients, and anyone with the
     * old secrets could read the users' password hashes.
     */
    public static String afterRestore(PgConfig.Authentication users) {
        String value = secret(users)
                .map(secret -> "'" + verifier(derive(secret)) + "'")
                .orElse("NULL");
        return "DO $$ BEGIN IF pg_catalog.to_regrole('%s') IS NOT NULL THEN ALTER ROLE %s PASSWORD %s; END IF; END $$"
                .formatted(ROLE, ROLE, value);
    }

    /** Returns the input for {@link #derive}: the superuser's password, or else the replication password. */
    public static Optional<String> secret(PgConfig.Authentication users) {
        return users.superuser().password().or(users.replication()::password).filter(given -> !given.isEmpty());
    }

    /** Derives the pooler's password. The many hash iterations make it hard to guess the secret from the result. */
    public static String derive(String secret) {
        String verifier = scram(secret, 50_000);
        return verifier.substring(verifier.lastIndexOf(':') + 1).replaceAll("\\W", "");
    }

    /**
     * Returns the password's SCRAM verifier. The salt is fixed, so comparing the result with the verifier in PostgreSQL
     * shows whether the role already has this password.
     */
    public static String verifier(String password) {
        return scram(password, 4096);
    }

    private static String scram(String password, int iterations) {
        return PasswordUtil.encodeScramSha256(
                password.toCharArray(), iterations, SALT.getBytes(StandardCharsets.UTF_8));
    }
}
