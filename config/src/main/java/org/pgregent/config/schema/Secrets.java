package org.pgregent.config.schema;

import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;

/**
 * Masks secrets in output. They are recognized by the schema, by the key name, and by patterns inside commands and
 * URLs.
 */
public final class Secrets {

    static final String HIDDEN = "(hidden)";

    private static final Pattern NAME =
            Pattern.compile("(?i).*(passw|passphrase|secret|token|credential|authorization|auth_data).*");
    private static final Pattern IN_URL = Pattern.compile("(://[^/@:\\s]*):[^@\\s]{0,1000}+@");

    /** The lengths are limited, because any client can choose the text, and matching must take linear time. */
    private static final Pattern ASSIGNED =
            Pattern.compile("(?i)((?:passw|passphrase|secret|token|credential)[\\w-]{0,64}+\\s*+[=:]\\s*+)"
                    + "(?:(?:'[^']*+')++|(?:\"[^\"]*+\")++|[^\\s,;]+)");

    private Secrets() {}

    static boolean isSecret(String path) {
        // These settings have names that look secret, but they hold no secrets.
        if (path.endsWith("password_encryption")
                || path.endsWith("log_parameter_max_length")
                || path.equals("restapi.server_tokens")) {
            return false;
        }
        return NAME.matcher(path).matches()
                || Schema.local().find(path).map(Key::secret).orElse(false)
                || Schema.local().hasSecretsBelow(path)
                || isUnknownSiblingOfSecret(path);
    }

    /** Treats an unknown key in a section with secrets as secret, because it may be a mistyped password key. */
    private static boolean isUnknownSiblingOfSecret(String path) {
        String parent = path.substring(0, Math.max(0, path.lastIndexOf('.')));
        return !parent.isEmpty()
                && Schema.local().find(path).isEmpty()
                && Schema.local().hasSecretsIn(parent);
    }

    static Object masked(String path, Object value) {
        if (value instanceof Map<?, ?> map) {
            Map<String, Object> copy = new LinkedHashMap<>();
            map.forEach((name, below) ->
                    copy.put(String.valueOf(name), below == null ? "" : masked(path + "." + name, below)));
            return copy;
        }
        if (value instanceof List<?> list) {
            return list.stream()
                    .map(item -> item == null ? "" : masked(path, item))
                    .toList();
        }
        if (isSecret(path)) {
            return String.valueOf(value).isEmpty() ? "" : HIDDEN;
        }
        return value instanceof String text ? maskedText(text) : value;
    }

    public static Map<String, Object> maskedMap(Map<String, Object> values) {
        Map<String, Object> copy = new LinkedHashMap<>();
        values.forEach((name, value) -> copy.put(name, masked(name, value)));
        return copy;
    }

    public static String maskedText(String text) {
        return ASSIGNED.matcher(IN_URL.matcher(text).replaceAll("$1:" + HIDDEN + "@"))
                .replaceAll("$1" + HIDDEN);
    }

    /** Formats a value for an error message, with secrets masked. */
    public static String shown(String path, @Nullable Object value) {
        return isSecret(path) ? HIDDEN : String.valueOf(value == null ? "" : masked(path, value));
    }
}
