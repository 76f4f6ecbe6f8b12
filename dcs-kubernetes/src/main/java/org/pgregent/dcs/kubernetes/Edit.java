package org.pgregent.dcs.kubernetes;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.ObjectNode;
import java.util.Map;

/**
 * The next state of an object, while it is being put together.
 *
 * @param fields those beside {@code metadata} that change
 */
record Edit(ApiObject before, Map<String, String> annotations, Map<String, String> labels, ObjectNode fields) {

    static Edit of(ApiObject before) {
        return new Edit(before, before.annotations(), before.labels(), ApiClient.JSON.createObjectNode());
    }

    /** A new object, or a merge patch that the server accepts only if the object has not changed. */
    JsonNode body() {
        ObjectNode body = fields.deepCopy();
        ObjectNode metadata =
                body.putObject("metadata").put("name", before.name().name());
        if (before.exists()) {
            metadata.put("resourceVersion", before.resourceVersion());
        }
        difference(before.annotations(), annotations, metadata.putObject("annotations"));
        difference(before.labels(), labels, metadata.putObject("labels"));
        return body;
    }

    private static void difference(Map<String, String> from, Map<String, String> to, ObjectNode patch) {
        from.keySet().stream().filter(name -> !to.containsKey(name)).forEach(patch::putNull);
        to.forEach((name, value) -> {
            if (!value.equals(from.get(name))) {
                patch.put(name, value);
            }
        });
    }
}
