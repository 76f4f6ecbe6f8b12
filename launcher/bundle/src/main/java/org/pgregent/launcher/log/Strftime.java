package org.pgregent.launcher.log;

import java.time.Instant;
import java.time.ZoneId;
import java.time.ZonedDateTime;
import java.time.format.DateTimeFormatter;
import java.time.format.DateTimeFormatterBuilder;
import java.time.temporal.ChronoField;
import java.time.temporal.IsoFields;
import java.time.temporal.WeekFields;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import java.util.function.Function;

/** Formats timestamps with a C strftime pattern, in the local time zone and in English. */
final class Strftime {

    private static final DateTimeFormatter DEFAULT =
            DateTimeFormatter.ofPattern("yyyy-MM-dd HH:mm:ss,SSS", Locale.ROOT);

    private static final Map<Character, String> PATTERNS = Map.ofEntries(
            Map.entry('Y', "yyyy"),
            Map.entry('y', "yy"),
            Map.entry('m', "MM"),
            Map.entry('d', "dd"),
            Map.entry('e', "ppd"),
            Map.entry('H', "HH"),
            Map.entry('I', "hh"),
            Map.entry('M', "mm"),
            Map.entry('S', "ss"),
            Map.entry('f', "SSSSSS"),
            Map.entry('j', "DDD"),
            Map.entry('a', "EEE"),
            Map.entry('A', "EEEE"),
            Map.entry('b', "MMM"),
            Map.entry('h', "MMM"),
            Map.entry('B', "MMMM"),
            Map.entry('p', "a"),
            Map.entry('z', "xx"),
            Map.entry('Z', "zzz"),
            Map.entry('F', "yyyy-MM-dd"),
            Map.entry('T', "HH:mm:ss"),
            Map.entry('R', "HH:mm"),
            Map.entry('D', "MM/dd/yy"),
            Map.entry('x', "MM/dd/yy"),
            Map.entry('X', "HH:mm:ss"),
            Map.entry('c', "EEE MMM ppd HH:mm:ss yyyy"));

    private Strftime() {}

    /** Returns a formatter for the pattern or, without one, for Python's default (2024-01-31 12:00:00,123). */
    static Function<Instant, String> of(Optional<String> format) {
        DateTimeFormatter formatter = format.map(Strftime::formatter).orElse(DEFAULT);
        return moment -> formatter.format(ZonedDateTime.ofInstant(moment, ZoneId.systemDefault()));
    }

    private static DateTimeFormatter formatter(String format) {
        DateTimeFormatterBuilder built = new DateTimeFormatterBuilder();
        for (int i = 0; i < format.length(); i++) {
            char c = format.charAt(i);
            if (c != '%' || i + 1 == format.length()) {
                built.appendLiteral(c);
                continue;
            }
            char letter = format.charAt(++i);
            if (PATTERNS.containsKey(letter)) {
                built.appendPattern(PATTERNS.get(letter));
            } else {
                special(letter, built);
            }
        }
        return built.toFormatter(Locale.ENGLISH);
    }

    private static void special(char letter, DateTimeFormatterBuilder built) {
        switch (letter) {
            case '%' -> built.appendLiteral('%');
            case 'n' -> built.appendLiteral('\n');
            case 't' -> built.appendLiteral('\t');
            case 's' -> built.appendValue(ChronoField.INSTANT_SECONDS);
            case 'u' -> built.appendValue(ChronoField.DAY_OF_WEEK);
            case 'G' -> built.appendValue(IsoFields.WEEK_BASED_YEAR, 4);
            case 'V' -> built.appendValue(WeekFields.ISO.weekOfWeekBasedYear(), 2);
            // Like the C library, print an unknown conversion literally.
            default -> built.appendLiteral("%" + letter);
        }
    }
}
