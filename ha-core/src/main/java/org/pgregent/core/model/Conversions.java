package org.pgregent.core.model;

import java.math.BigDecimal;
import java.math.RoundingMode;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/** Parses configuration values that use PostgreSQL's notation for booleans and numbers. */
public final class Conversions {

    private static final Pattern NUMBER = Pattern.compile(
            "\\s*([+-]?(?:0[xX][0-9a-fA-F]+|[0-9]*\\.?[0-9]+(?:[eE][+-]?[0-9]+)?|[0-9]+\\.))\\s*([A-Za-z]*)\\s*");

    /** The maximum input length, because the {@link #NUMBER} regex takes minutes on very long input. */
    private static final int LENGTH_MAX = 40;

    private static final Map<String, Long> BYTES =
            Map.of("B", 1L, "kB", 1L << 10, "MB", 1L << 20, "GB", 1L << 30, "TB", 1L << 40);

    private static final Map<String, Long> MICROS = Map.of(
            "us", 1L, "ms", 1_000L, "s", 1_000_000L, "min", 60_000_000L, "h", 3_600_000_000L, "d", 86_400_000_000L);

    private Conversions() {}

    public static Optional<Boolean> bool(Object value) {
        return switch (value.toString().toLowerCase(Locale.ROOT)) {
            case "on", "true", "yes", "1" -> Optional.of(true);
            case "off", "false", "no", "0" -> Optional.of(false);
            default -> Optional.empty();
        };
    }

    /** Formats a value for PostgreSQL. YAML parses on and off as booleans, so this converts them back. */
    public static String text(Object value) {
        return value instanceof Boolean flag ? (flag ? "on" : "off") : String.valueOf(value);
    }

    /** Parses a number with an optional unit and rounds it to {@code baseUnit}, such as 8kB, ms or "" for none. */
    public static Optional<Long> integer(Object value, String baseUnit) {
        try {
            return decimal(value, baseUnit)
                    .map(number -> number.setScale(0, RoundingMode.HALF_EVEN).longValueExact());
        } catch (ArithmeticException tooLarge) {
            return Optional.empty();
        }
    }

    public static Optional<BigDecimal> decimal(Object value, String baseUnit) {
        String text = value.toString();
        if (text.length() > LENGTH_MAX) {
            return Optional.empty();
        }
        Matcher m = NUMBER.matcher(text);
        if (!m.matches()) {
            return Optional.empty();
        }
        String unit = m.group(2);
        try {
            BigDecimal number = parse(m.group(1));
            if (Math.abs((long) number.scale()) > SCALE_MAX) {
                // Reject extreme exponents: 1e400000000 is a short string, but rounding it would take minutes.
                return Optional.empty();
            }
            return unit.isEmpty() ? Optional.of(number) : factor(unit, baseUnit).map(number::multiply);
        } catch (NumberFormatException notANumber) {
            return Optional.empty();
        }
    }

    private static final int SCALE_MAX = 400;

    private static BigDecimal parse(String digits) {
        String sign = digits.startsWith("-") ? "-" : "";
        String bare = digits.startsWith("-") || digits.startsWith("+") ? digits.substring(1) : digits;
        if (bare.startsWith("0x") || bare.startsWith("0X")) {
            return new BigDecimal(Long.parseLong(sign + bare.substring(2), 16));
        }
        if (bare.length() > 1 && bare.startsWith("0") && bare.chars().allMatch(c -> c >= '0' && c <= '7')) {
            return new BigDecimal(Long.parseLong(sign + bare, 8));
        }
        return new BigDecimal(sign + bare);
    }

    private static Optional<BigDecimal> factor(String unit, String baseUnit) {
        int digits = 0;
        while (digits < baseUnit.length() && Character.isDigit(baseUnit.charAt(digits))) {
            digits++;
        }
        long multiple = digits == 0 ? 1 : Long.parseLong(baseUnit.substring(0, digits));
        String base = baseUnit.substring(digits);
        for (Map<String, Long> units : java.util.List.of(BYTES, MICROS)) {
            if (units.containsKey(unit) && units.containsKey(base)) {
                return Optional.of(new BigDecimal(units.get(unit))
                        .divide(new BigDecimal(units.get(base) * multiple), 12, RoundingMode.HALF_EVEN));
            }
        }
        return Optional.empty();
    }
}
