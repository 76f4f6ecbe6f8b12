package org.pgregent.pg.config;

import java.util.regex.Pattern;

/** Masks secrets in parameter values before they appear in logs, the DCS or the REST API. */
public final class SecretMasking {

    static final String HIDDEN = "(hidden)";

    /** Matches parameters that are hidden entirely. Commands and connection strings may contain a password anywhere. */
    private static final Pattern NAME =
            Pattern.compile("(?i).*(passw|passphrase|secret|token|credential|conninfo|_command$).*");

    private static final Pattern IN_URL = Pattern.compile("(://[^/@:\\s]*):[^@\\s]*@");

    private SecretMasking() {}

    static boolean isSecret(String name) {
        return NAME.matcher(name).matches() && !name.equalsIgnoreCase("password_encryption");
    }

    public static String mask(String name, String value) {
        if (isSecret(name)) {
            return value.isEmpty() ? "" : HIDDEN;
        }
        return IN_URL.matcher(value).replaceAll("$1:" + HIDDEN + "@").replaceAll("\\p{Cntrl}", " ");
    }
}
