package org.pgregent.dcs.kubernetes;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.ObjectNode;
import java.util.Map;

/** A pending change to a Kubernetes object; {@code fields} holds the changes outside of {@code metadata}. */
record Edit(ApiObject before, Map<String, String> annotations, Map<String, String> labels, ObjectNode fields) {

    static Edit of(ApiObject before) {
        return new Edit(before, before.annotations(), before.labels(), ApiClient.JSON.createObjectNode());
    }

    /** Returns the request body: a new object, or a merge patch that is conditional on the resourceVersion. */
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
