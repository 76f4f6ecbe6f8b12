package org.pgregent.config;

import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/** Parses {@code log.format}: a Python {@code %(name)s} format string, or the list of fields for JSON output. */
public final class LogFormat {

    private static final Pattern PLACEHOLDER =
            Pattern.compile("%(?:%|\\((\\w+)\\)([-0+ #]*)(\\d{0,3})(?:\\.(\\d{1,2}))?(\\w))");

    /**
     * A segment of a log line: literal text if {@code field} is empty, otherwise a field with its format specifier in
     * {@code text}.
     */
    public record Part(String text, String field) {}

    /** The attribute names of Python's LogRecord. */
    private static final List<String> FIELDS = List.of(
            "asctime",
            "created",
            "filename",
            "funcName",
            "levelname",
            "levelno",
            "lineno",
            "message",
            "module",
            "msecs",
            "name",
            "pathname",
            "process",
            "processName",
            "relativeCreated",
            "thread",
            "threadName");

    private LogFormat() {}

    static void check(boolean json, Object format) {
        if (json) {
            jsonFieldNames(format);
        } else if (format instanceof List || format instanceof Map) {
            throw new IllegalArgumentException("a list of fields requires log.type json");
        } else {
            parts(String.valueOf(format));
        }
    }

    public static List<Part> parts(String format) {
        List<Part> parts = new ArrayList<>();
        Matcher placeholder = PLACEHOLDER.matcher(format);
        int end = 0;
        while (placeholder.find()) {
            literal(format.substring(end, placeholder.start()), parts);
            end = placeholder.end();
            if (placeholder.group(1) == null) {
                parts.add(new Part("%", ""));
            } else {
                parts.add(new Part(conversion(placeholder), requireKnownField(placeholder.group(1))));
            }
        }
        literal(format.substring(end), parts);
        return parts;
    }

    private static void literal(String text, List<Part> parts) {
        if (text.indexOf('%') >= 0) {
            throw new IllegalArgumentException("'" + text.substring(text.indexOf('%'))
                    + "' begins with a % that is neither doubled nor followed by (name)s");
        }
        parts.add(new Part(text, ""));
    }

    /** Translates a Python (C-style) format specifier to the syntax of {@link String#format}. */
    private static String conversion(Matcher placeholder) {
        String kind =
                switch (placeholder.group(5)) {
                    case "s", "r" -> "s";
                    case "d", "i", "u" -> "d";
                    case "f", "F" -> "f";
                    default ->
                        throw new IllegalArgumentException("%(" + placeholder.group(1) + ")" + placeholder.group(5)
                                + " must end in the conversion s, d or f");
                };
        String width = placeholder.group(3);
        StringBuilder flags = new StringBuilder();
        for (char flag : new char[] {'-', '0', '+', ' '}) {
            boolean given = placeholder.group(2).indexOf(flag) >= 0;
            boolean numeric = !kind.equals("s");
            boolean overriddenByMinus = flag == '0' && placeholder.group(2).indexOf('-') >= 0;
            boolean fitsNumber = numeric && !overriddenByMinus;
            boolean fits = flag == '-' || fitsNumber;
            boolean needsWidth = flag == '-' || flag == '0';
            boolean lacksWidth = needsWidth && width.isEmpty();
            // Omit flags that Java rejects and C's printf ignores, such as '0' without a width or with '-'.
            if (given && fits && !lacksWidth) {
                flags.append(flag);
            }
        }
        String precision = placeholder.group(4) == null || kind.equals("d") ? "" : "." + placeholder.group(4);
        return "%" + flags + width + precision + kind;
    }

    /** Returns a map from each field in the format to its name in the JSON output. */
    public static Map<String, String> jsonFieldNames(Object format) {
        Map<String, String> names = new LinkedHashMap<>();
        if (format instanceof List<?> list) {
            for (Object item : list) {
                if (item instanceof Map<?, ?> renamed) {
                    renamed.forEach(
                            (field, name) -> names.put(requireKnownField(String.valueOf(field)), String.valueOf(name)));
                } else {
                    names.put(requireKnownField(String.valueOf(item)), String.valueOf(item));
                }
            }
        } else if (format instanceof Map<?, ?> renamed) {
            renamed.forEach((field, name) -> names.put(requireKnownField(String.valueOf(field)), String.valueOf(name)));
        } else {
            parts(String.valueOf(format)).stream()
                    .map(Part::field)
                    .filter(field -> !field.isEmpty())
                    .forEach(field -> names.put(field, field));
        }
        if (names.isEmpty()) {
            throw new IllegalArgumentException("the format must contain at least one field, such as message");
        }
        return names;
    }

    private static String requireKnownField(String field) {
        if (!FIELDS.contains(field)) {
            throw new IllegalArgumentException(
                    field + " is not a log record field; valid fields are " + String.join(", ", FIELDS));
        }
        return field;
    }
}
