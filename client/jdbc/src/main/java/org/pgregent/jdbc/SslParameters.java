package org.pgregent.jdbc;

import java.util.List;
import java.util.Locale;
import java.util.Map;

/**
 * Validates and reads the PostgreSQL driver's TLS parameters. The driver itself would silently treat an unknown value,
 * such as {@code ssl=on}, as false.
 */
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
            // Shorten the value. If the URL has a mistyped separator, the value includes the following parameters,
            // possibly with the password.
            String shown = value.replaceFirst("(?s)=.*", "=...");
            throw new IllegalArgumentException("%s is '%s', but must be one of %s".formatted(name, shown, known));
        }
    }

    /**
     * Returns whether the parameters require verifying the servers' certificates. Call {@link #check} on them first.
     */
    static boolean verify(Map<String, String> parameters) {
        boolean ssl = !parameters.getOrDefault("ssl", "false").equalsIgnoreCase("false");
        String mode = parameters.getOrDefault("sslmode", "").toLowerCase(Locale.ROOT);
        return ssl || mode.startsWith("verify-") || parameters.containsKey("sslrootcert");
    }
}
