package org.pgregent.core.cluster;

import com.fasterxml.jackson.core.JsonFactory;
import com.fasterxml.jackson.core.JsonGenerator;
import com.fasterxml.jackson.core.JsonProcessingException;
import com.fasterxml.jackson.core.StreamReadConstraints;
import com.fasterxml.jackson.core.json.JsonWriteFeature;
import com.fasterxml.jackson.core.util.MinimalPrettyPrinter;
import com.fasterxml.jackson.databind.DeserializationFeature;
import com.fasterxml.jackson.databind.ObjectMapper;
import com.fasterxml.jackson.databind.ObjectWriter;
import java.io.IOException;
import java.math.BigDecimal;
import java.nio.charset.StandardCharsets;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.jspecify.annotations.Nullable;

/** Reads and writes JSON like Patroni: non-ASCII is escaped in lower-case hex, and key order is preserved. */
public final class Json {

    /** The maximum nesting depth. Documents are processed recursively, so a deeper one could overflow the stack. */
    private static final int NESTING_MAX = 50;

    private static final ObjectMapper MAPPER = new ObjectMapper(JsonFactory.builder()
                    .enable(JsonWriteFeature.ESCAPE_NON_ASCII)
                    .disable(JsonWriteFeature.WRITE_HEX_UPPER_CASE)
                    .streamReadConstraints(StreamReadConstraints.builder()
                            .maxNestingDepth(NESTING_MAX)
                            .build())
                    .build())
            .enable(DeserializationFeature.USE_BIG_DECIMAL_FOR_FLOATS)
            .enable(DeserializationFeature.FAIL_ON_TRAILING_TOKENS);

    private static final ObjectWriter SPACED = MAPPER.writer(new Spaces());

    private Json() {}

    /** Writes compact JSON without spaces, the format used in the DCS. */
    static byte[] write(Object value) {
        return text(MAPPER.writer(), value).getBytes(StandardCharsets.UTF_8);
    }

    /** Returns a mutable object with these keys and values, which alternate, in the given order. */
    public static Map<String, Object> ordered(Object... keysAndValues) {
        Map<String, Object> map = new LinkedHashMap<>();
        for (int i = 0; i < keysAndValues.length; i += 2) {
            map.put((String) keysAndValues[i], keysAndValues[i + 1]);
        }
        return map;
    }

    /** Writes JSON with a space after each colon and comma, the format used in REST responses and files. */
    public static String spaced(Object value) {
        return text(SPACED, value);
    }

    private static String text(ObjectWriter writer, Object value) {
        try {
            return writer.writeValueAsString(value);
        } catch (JsonProcessingException e) {
            throw new IllegalArgumentException("cannot be written as JSON: " + value, e);
        }
    }

    public static Optional<Map<String, Object>> object(String text) {
        return read(text).filter(Map.class::isInstance).map(value -> {
            Map<String, Object> map = new LinkedHashMap<>();
            ((Map<?, ?>) value).forEach((k, v) -> map.put(k.toString(), v));
            return map;
        });
    }

    static Optional<List<?>> array(String text) {
        return read(text).filter(List.class::isInstance).map(value -> (List<?>) value);
    }

    /** Returns empty for invalid JSON, so that a value written by another program cannot crash the agent. */
    private static Optional<Object> read(String text) {
        try {
            return Optional.ofNullable(MAPPER.readValue(text, Object.class)).filter(Json::hasSaneNumbers);
        } catch (JsonProcessingException | NumberFormatException notJson) {
            return Optional.empty();
        }
    }

    /**
     * Rejects numbers with an exponent beyond 500, which is more than any double has. Java can parse a number such as
     * 10e2147483647, but then writes it in a form that it cannot parse again.
     */
    private static boolean hasSaneNumbers(@Nullable Object value) {
        if (value instanceof Map<?, ?> map) {
            return map.values().stream().allMatch(Json::hasSaneNumbers);
        }
        if (value instanceof List<?> list) {
            return list.stream().allMatch(Json::hasSaneNumbers);
        }
        return !(value instanceof BigDecimal number) || Math.abs((long) number.precision() - number.scale()) <= 500;
    }

    private static final class Spaces extends MinimalPrettyPrinter {
        private static final long serialVersionUID = 1L;

        @Override
        public void writeObjectFieldValueSeparator(JsonGenerator out) throws IOException {
            out.writeRaw(": ");
        }

        @Override
        public void writeObjectEntrySeparator(JsonGenerator out) throws IOException {
            out.writeRaw(", ");
        }

        @Override
        public void writeArrayValueSeparator(JsonGenerator out) throws IOException {
            out.writeRaw(", ");
        }
    }
}
