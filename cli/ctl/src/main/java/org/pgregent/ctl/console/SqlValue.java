package org.pgregent.ctl.console;

import com.fasterxml.jackson.core.JsonGenerator;
import com.fasterxml.jackson.databind.JsonSerializable;
import com.fasterxml.jackson.databind.SerializerProvider;
import com.fasterxml.jackson.databind.jsontype.TypeSerializer;
import java.io.IOException;
import java.math.BigDecimal;
import java.math.BigInteger;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import org.pgregent.core.cluster.Json;
import org.pgregent.ctl.console.Listing.Cell;

/**
 * Converts a query result value from PostgreSQL's text format. Text output uses Python's notation ({@code True},
 * {@code None}, {@code 2.0}), as patronictl does. JSON and YAML output keeps the value's type.
 */
public final class SqlValue {

    private static final Set<String> LIST_ELEMENT_TYPES =
            Set.of("bool", "int2", "int4", "int8", "float4", "float8", "numeric", "text", "varchar", "bpchar", "name");

    private static final Pattern DATE_TIME =
            Pattern.compile("\\d{4}-\\d\\d-\\d\\d( \\d\\d:\\d\\d:\\d\\d(\\.\\d+)?([+-]\\d\\d:\\d\\d)?)?");

    /** Python prints floats in scientific notation from 1e16 upwards and below 1e-4. */
    private static final int MAX_PLAIN_EXPONENT = 16;

    private static final int MIN_PLAIN_EXPONENT = -4;

    private SqlValue() {}

    /** A date or timestamp. It is written as a timestamp in YAML and as a string in JSON. */
    record DateTimeValue(String text) implements JsonSerializable {
        @Override
        public void serialize(JsonGenerator out, SerializerProvider provider) throws IOException {
            out.writeString(text);
        }

        @Override
        public void serializeWithType(JsonGenerator out, SerializerProvider provider, TypeSerializer type)
                throws IOException {
            serialize(out, provider);
        }
    }

    /** Returns whether the type is an array that is printed as a list. Other arrays are printed as strings. */
    public static boolean isList(String type) {
        return type.startsWith("_") && LIST_ELEMENT_TYPES.contains(type.substring(1));
    }

    /** Converts a value from text format. {@code type} is PostgreSQL's internal type name, such as int4. */
    public static Cell of(String type, String text) {
        if (text == null) {
            return new Cell(python(null), null);
        }
        return switch (type) {
            case "bool" -> typed(text.startsWith("t"));
            // The JDBC driver reports auto-increment columns under the serial type names.
            case "int2", "int4", "int8", "oid", "serial", "bigserial", "smallserial" -> typed(new BigInteger(text));
            case "float4", "float8" -> floating(text);
            case "numeric" ->
                isFinite(text)
                        ? new Cell(new BigDecimal(text).toString(), exact(text))
                        : new Cell(text, Double.valueOf(text));
            case "json", "jsonb" -> typed(parsed(text));
            case "date", "timestamp", "timestamptz", "time", "timetz" -> dateTime(text);
            default -> new Cell(text, text);
        };
    }

    /** Converts an array from the JDBC driver to a list, which is nested for a multidimensional array. */
    public static Cell list(String type, Object[] elements) {
        return typed(elements(type.substring(1), elements));
    }

    private static List<Object> elements(String type, Object[] elements) {
        List<Object> list = new ArrayList<>();
        for (Object element : elements) {
            list.add(
                    element instanceof Object[] below
                            ? elements(type, below)
                            : of(type, element == null ? null : element.toString())
                                    .data());
        }
        return list;
    }

    private static Cell typed(Object data) {
        return new Cell(data instanceof String text ? text : python(data), data);
    }

    private static boolean isFinite(String number) {
        return !number.endsWith("NaN") && !number.endsWith("Infinity");
    }

    /** Parses a numeric value without loss. A value without a decimal point becomes an integer of any length. */
    private static Number exact(String text) {
        return text.indexOf('.') < 0 ? new BigInteger(text) : new BigDecimal(text);
    }

    private static Cell floating(String text) {
        if (!isFinite(text)) {
            return new Cell(text.replace("NaN", "nan").replace("Infinity", "inf"), Double.valueOf(text));
        }
        String shown = fraction(new BigDecimal(text));
        // Turn 1e+20 into 1.0e+20, because YAML parses scientific notation only with a decimal point.
        return new Cell(shown, new BigDecimal(shown.replaceFirst("^(-?\\d+)e", "$1.0e")));
    }

    private static Object parsed(String json) {
        return Json.object("{\"value\": " + json + "}")
                .map(document -> document.get("value"))
                .orElse(null);
    }

    /** Formats a date or time like Python: fractional seconds have six digits, and zone offsets include minutes. */
    private static Cell dateTime(String text) {
        String whole = text.replaceFirst("(:\\d\\d[+-]\\d\\d|\\.\\d+[+-]\\d\\d)$", "$1:00");
        int point = whole.indexOf('.');
        if (point >= 0) {
            String fraction = whole.substring(point + 1).replaceFirst("\\D.*", "");
            whole = whole.substring(0, point + 1)
                    + (fraction + "000000").substring(0, 6)
                    + whole.substring(point + 1 + fraction.length());
        }
        return new Cell(whole, DATE_TIME.matcher(whole).matches() ? new DateTimeValue(whole) : whole);
    }

    private static String python(Object data) {
        if (data == null) {
            return "None";
        }
        if (data instanceof Boolean value) {
            return value ? "True" : "False";
        }
        if (data instanceof BigDecimal number) {
            return fraction(number);
        }
        if (data instanceof List<?> list) {
            return list.stream().map(SqlValue::python).collect(Collectors.joining(", ", "[", "]"));
        }
        if (data instanceof Map<?, ?> map) {
            return map.entrySet().stream()
                    .map(entry -> python(entry.getKey()) + ": " + python(entry.getValue()))
                    .collect(Collectors.joining(", ", "{", "}"));
        }
        return data instanceof String text ? quoted(text) : data.toString();
    }

    private static String fraction(BigDecimal number) {
        BigDecimal bare = number.stripTrailingZeros();
        int power = bare.precision() - bare.scale() - 1;
        if (bare.signum() == 0 || (power >= MIN_PLAIN_EXPONENT && power < MAX_PLAIN_EXPONENT)) {
            return bare.toPlainString() + (bare.scale() <= 0 ? ".0" : "");
        }
        String digits = bare.unscaledValue().abs().toString();
        return (bare.signum() < 0 ? "-" : "")
                + digits.charAt(0)
                + (digits.length() > 1 ? "." + digits.substring(1) : "")
                + (power < 0 ? "e-" : "e+")
                + (Math.abs(power) < 10 ? "0" : "")
                + Math.abs(power);
    }

    private static String quoted(String text) {
        String quote = text.indexOf('\'') >= 0 && text.indexOf('"') < 0 ? "\"" : "'";
        return quote
                + text.replace("\\", "\\\\")
                        .replace(quote, "\\" + quote)
                        .replace("\n", "\\n")
                        .replace("\r", "\\r")
                        .replace("\t", "\\t")
                + quote;
    }
}
