package org.pgregent.operations.pooler;

import java.security.SecureRandom;
import java.util.Base64;

/**
 * The query with which the included PgBouncer looks up a role's password.
 *
 * <p>It always returns one row with a verifier. Before 1.26.2, PgBouncer accepts the empty password if there is no row
 * for a role that it has seen before (CVE-2026-145680), and the password "md5" if the verifier is NULL
 * (CVE-2026-145678). A refused role therefore gets random keys, to which nobody knows a password. The query does that
 * itself, because a restore can bring back any earlier version of the function that it calls.
 */
final class AuthQuery {

    private static final SecureRandom RANDOM = new SecureRandom();

    /**
     * The query returns the same name, pg_unknown_role, for every role that does not exist, because PgBouncer never
     * frees the memory for a returned name. All objects are schema-qualified, because the owner of the database
     * controls search_path.
     */
    static final String TEXT = """
            SELECT coalesce((SELECT rolname FROM pg_catalog.pg_roles \
            WHERE rolname OPERATOR(pg_catalog.=) $1::pg_catalog.text), 'pg_unknown_role'), \
            coalesce((SELECT verifier FROM pgregent_pooler.credentials($1)), 'SCRAM-SHA-256$4096:%s$%s:%s')\
            """.formatted(random(16), random(32), random(32));

    private AuthQuery() {}

    private static String random(int length) {
        byte[] bytes = new byte[length];
        RANDOM.nextBytes(bytes);
        return Base64.getEncoder().encodeToString(bytes);
    }
}
