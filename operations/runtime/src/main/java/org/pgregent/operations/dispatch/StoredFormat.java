package org.pgregent.operations.dispatch;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.ObjectNode;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Map;
import java.util.Optional;
import org.pgregent.admin.protocol.ApiJson;
import org.pgregent.host.AtomicFiles;

/**
 * Stores a record in a JSON file, with a format version in the field "format". A newer pgregent may add fields without
 * changing that version, so unknown fields are preserved on writing. A file with another format version is neither read
 * nor replaced.
 */
public record StoredFormat<T extends Record>(Class<T> type, int version) {
    private static final String FORMAT = "format";

    /** Another version of pgregent has written the file. */
    public static final class UnknownFormatException extends IOException {
        private static final long serialVersionUID = 1L;

        UnknownFormatException(String message) {
            super(message);
        }
    }

    public T parse(String text) throws IOException {
        JsonNode found = ApiJson.parse(text, ObjectNode.class).path(FORMAT);
        if (found.asInt() != version) {
            throw new UnknownFormatException(
                    "its format is " + found.asInt() + ", but this version of pgregent knows only " + version);
        }
        return ApiJson.parse(text, type);
    }

    /** Returns empty if the file does not exist. */
    public Optional<T> read(Path file) throws IOException {
        if (Files.notExists(file)) {
            return Optional.empty();
        }
        return Optional.of(parse(Files.readString(file)));
    }

    public String text(T value) throws IOException {
        return tree(value) + "\n";
    }

    public void write(Path file, T value) throws IOException {
        ObjectNode next = tree(value);
        if (Files.exists(file)) {
            String stored = new String(Files.readAllBytes(file), StandardCharsets.UTF_8);
            try {
                keepUnknown(ApiJson.parse(stored, ObjectNode.class), tree(parse(stored)), next);
            } catch (UnknownFormatException e) {
                throw new UnknownFormatException(file + " is left as it is, because " + e.getMessage());
            } catch (IOException notThisRecord) {
                // A damaged file, or one from before the use of JSON, has no fields to keep.
            }
        }
        AtomicFiles.write(file, next + "\n", AtomicFiles.PRIVATE_FILE);
    }

    private ObjectNode tree(T value) throws IOException {
        return ApiJson.parse(ApiJson.text(value), ObjectNode.class).put(FORMAT, version);
    }

    /**
     * Copies the stored fields that this version does not know into {@code next}. A field is unknown if it is missing
     * from {@code understood}, which is the stored record parsed and serialized again.
     */
    private static void keepUnknown(JsonNode stored, JsonNode understood, ObjectNode next) {
        for (Map.Entry<String, JsonNode> field : stored.properties()) {
            if (!understood.has(field.getKey())) {
                next.putIfAbsent(field.getKey(), field.getValue());
            } else if (next.get(field.getKey()) instanceof ObjectNode nested) {
                keepUnknown(field.getValue(), understood.get(field.getKey()), nested);
            }
        }
    }
}
