package org.pgregent.launcher.config;

import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/** Reads the format of a log line: Python's {@code %(name)s}, or the fields of JSON. */
public final class LogFormat {

    private static final Pattern PLACE =
            Pattern.compile("%(?:%|\\((\\w+)\\)([-0+ #]*)(\\d{0,3})(?:\\.(\\d{1,2}))?(\\w))");

    /** A piece of a line: text as it stands, or a field with its way of being printed. */
    public record Part(String text, String field) {}

    /** Python's names for the parts of a record. */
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

    /** @throws IllegalArgumentException with the reason why this is no format of that type */
    static void check(boolean json, Object format) {
        if (json) {
            shown(format);
        } else if (format instanceof List || format instanceof Map) {
            throw new IllegalArgumentException("a list of fields is for the type json");
        } else {
            parts(String.valueOf(format));
        }
    }

    public static List<Part> parts(String format) {
        List<Part> parts = new ArrayList<>();
        Matcher place = PLACE.matcher(format);
        int end = 0;
        while (place.find()) {
            literal(format.substring(end, place.start()), parts);
            end = place.end();
            if (place.group(1) == null) {
                parts.add(new Part("%", ""));
            } else {
                parts.add(new Part(conversion(place), known(place.group(1))));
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

    /** The same in Java's notation, which has most of C's. */
    private static String conversion(Matcher place) {
        String kind =
                switch (place.group(5)) {
                    case "s", "r" -> "s";
                    case "d", "i", "u" -> "d";
                    case "f", "F" -> "f";
                    default ->
                        throw new IllegalArgumentException("%(" + place.group(1) + ")" + place.group(5)
                                + " has another letter at its end than s, d or f");
                };
        String width = place.group(3);
        StringBuilder flags = new StringBuilder();
        for (char flag : new char[] {'-', '0', '+', ' '}) {
            boolean given = place.group(2).indexOf(flag) >= 0;
            boolean fits = flag == '-'
                    || !kind.equals("s") && (flag != '0' || place.group(2).indexOf('-') < 0);
            // Java refuses what C ignores.
            if (given && fits && !(width.isEmpty() && (flag == '-' || flag == '0'))) {
                flags.append(flag);
            }
        }
        String precision = place.group(4) == null || kind.equals("d") ? "" : "." + place.group(4);
        return "%" + flags + width + precision + kind;
    }

    /** Field to the name it is shown under. */
    public static Map<String, String> shown(Object format) {
        Map<String, String> shown = new LinkedHashMap<>();
        if (format instanceof List<?> list) {
            for (Object item : list) {
                if (item instanceof Map<?, ?> renamed) {
                    renamed.forEach((field, name) -> shown.put(known(String.valueOf(field)), String.valueOf(name)));
                } else {
                    shown.put(known(String.valueOf(item)), String.valueOf(item));
                }
            }
        } else if (format instanceof Map<?, ?> renamed) {
            renamed.forEach((field, name) -> shown.put(known(String.valueOf(field)), String.valueOf(name)));
        } else {
            parts(String.valueOf(format)).stream()
                    .map(Part::field)
                    .filter(field -> !field.isEmpty())
                    .forEach(field -> shown.put(field, field));
        }
        if (shown.isEmpty()) {
            throw new IllegalArgumentException("it names no field, such as message");
        }
        return shown;
    }

    private static String known(String field) {
        if (!FIELDS.contains(field)) {
            throw new IllegalArgumentException(
                    field + " is not a field of a record; there are " + String.join(", ", FIELDS));
        }
        return field;
    }
}
