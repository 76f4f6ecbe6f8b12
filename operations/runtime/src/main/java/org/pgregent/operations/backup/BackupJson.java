package org.pgregent.operations.backup;

import com.fasterxml.jackson.core.JsonParser;
import com.fasterxml.jackson.core.type.TypeReference;
import com.fasterxml.jackson.databind.DeserializationContext;
import com.fasterxml.jackson.databind.DeserializationFeature;
import com.fasterxml.jackson.databind.JsonDeserializer;
import com.fasterxml.jackson.databind.ObjectMapper;
import com.fasterxml.jackson.databind.PropertyNamingStrategies;
import com.fasterxml.jackson.databind.module.SimpleModule;
import com.fasterxml.jackson.databind.ser.std.ToStringSerializer;
import java.io.IOException;
import java.time.Instant;
import java.util.Map;

/** Converts the records of this package to and from JSON, for requests and files. */
public final class BackupJson {

    private static final ObjectMapper MAPPER = new ObjectMapper()
            .setPropertyNamingStrategy(PropertyNamingStrategies.SNAKE_CASE)
            .disable(DeserializationFeature.FAIL_ON_UNKNOWN_PROPERTIES)
            .enable(DeserializationFeature.FAIL_ON_MISSING_CREATOR_PROPERTIES)
            .registerModule(new SimpleModule()
                    .addSerializer(Instant.class, ToStringSerializer.instance)
                    .addDeserializer(Instant.class, new InstantReader()));

    private BackupJson() {}

    public static Map<String, Object> fields(Record value) {
        return MAPPER.convertValue(value, new TypeReference<>() {});
    }

    /** @throws IOException if a field is missing or has another type, as in the answer of another version */
    public static <T extends Record> T read(Object fields, Class<T> type) throws IOException {
        return parse(text(fields), type);
    }

    static String text(Object value) throws IOException {
        return MAPPER.writeValueAsString(value);
    }

    static <T extends Record> T parse(String text, Class<T> type) throws IOException {
        return MAPPER.readValue(text, type);
    }

    private static final class InstantReader extends JsonDeserializer<Instant> {
        @Override
        public Instant deserialize(JsonParser parser, DeserializationContext context) throws IOException {
            return Instant.parse(parser.getText());
        }
    }
}
