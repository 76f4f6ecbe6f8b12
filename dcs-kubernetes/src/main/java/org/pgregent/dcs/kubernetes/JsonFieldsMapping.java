package org.pgregent.dcs.kubernetes;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.ObjectNode;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import org.pgregent.dcs.spi.DcsException;
import org.pgregent.dcs.spi.DcsRefusedException;

/** Stores a DCS key whose value is a JSON object as one annotation per field. With no fields, the key is absent. */
final class JsonFieldsMapping extends KeyMapping {

    private final List<String> fields;
    private final Set<String> textFields;
    private final boolean fillsObject;

    /** @param textFields the fields that are stored without quotes; the others are stored as JSON */
    JsonFieldsMapping(
            String key,
            ObjectName object,
            String name,
            List<String> fields,
            Set<String> textFields,
            boolean fillsObject) {
        super(key, object, name);
        this.fields = fields;
        this.textFields = textFields;
        this.fillsObject = fillsObject;
    }

    @Override
    List<String> annotationNames() {
        return fields;
    }

    @Override
    Optional<byte[]> read(Map<String, String> annotations) {
        ObjectNode value = ApiClient.JSON.createObjectNode();
        for (String field : fields) {
            String text = annotations.get(field);
            if (text != null) {
                JsonNode json = textFields.contains(field) ? value.textNode(text) : ApiClient.parse(text);
                value.set(field, json.isMissingNode() ? value.textNode(text) : json);
            }
        }
        return value.isEmpty() ? Optional.empty() : Optional.of(value.toString().getBytes(StandardCharsets.UTF_8));
    }

    @Override
    void write(Edit edit, byte[] value, Optional<Duration> ttl) throws DcsException {
        JsonNode json = ApiClient.parse(new String(value, StandardCharsets.UTF_8));
        if (!json.isObject() || !json.properties().stream().allMatch(field -> fields.contains(field.getKey()))) {
            throw new DcsRefusedException(
                    "in Kubernetes " + key() + " must be a JSON object with only the fields " + fields);
        }
        delete(edit);
        fields.stream().filter(json::hasNonNull).forEach(field -> edit.annotations()
                .put(
                        field,
                        textFields.contains(field)
                                ? json.get(field).asText()
                                : json.get(field).toString()));
    }

    @Override
    void delete(Edit edit) {
        fields.forEach(edit.annotations()::remove);
    }

    @Override
    boolean fillsObject() {
        return fillsObject;
    }
}
