package org.pgregent.jdbc;

import java.util.List;
import java.util.Locale;
import java.util.Map;

/** Reads the PostgreSQL driver's parameters for TLS. That driver takes a value such as {@code ssl=on} for false. */
final class SslParameters {

    private static final Map<String, List<String>> VALUES = Map.of(
            "ssl", List.of("false", "true"),
            "sslmode", List.of("disable", "allow", "prefer", "require", "verify-ca", "verify-full"));

    private SslParameters() {}

    /**
     * Throws {@link IllegalArgumentException} if the parameter is {@code ssl} or {@code sslmode} with an unknown value.
     */
    static void check(String name, String value) {
        List<String> known = VALUES.get(name);
        boolean bareSsl = name.equals("ssl") && value.isEmpty();
        if (known != null && !bareSsl && !known.contains(value.toLowerCase(Locale.ROOT))) {
            // After a wrong separator, the value contains the next parameters, which may include the password.
            String shown = value.replaceFirst("(?s)=.*", "=...");
            throw new IllegalArgumentException("%s is '%s', but must be one of %s".formatted(name, shown, known));
        }
    }

    /** Returns whether checked parameters ask for the verification of the servers' certificates. */
    static boolean verify(Map<String, String> parameters) {
        boolean ssl = !parameters.getOrDefault("ssl", "false").equalsIgnoreCase("false");
        String mode = parameters.getOrDefault("sslmode", "").toLowerCase(Locale.ROOT);
        return ssl || mode.startsWith("verify-") || parameters.containsKey("sslrootcert");
    }
}
