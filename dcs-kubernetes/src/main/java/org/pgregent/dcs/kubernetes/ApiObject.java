package org.pgregent.dcs.kubernetes;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.MissingNode;
import java.util.Map;
import java.util.TreeMap;

/** The state of a Kubernetes object, or its absence, as read by a request sent at {@code requestedNanos}. */
record ApiObject(ObjectName name, JsonNode json, long requestedNanos) {

    static ApiObject of(ObjectName.Resource resource, JsonNode json, long requestedNanos) {
        return new ApiObject(new ObjectName(resource, json.at("/metadata/name").asText()), json, requestedNanos);
    }

    static ApiObject absent(ObjectName name, long requestedNanos) {
        return new ApiObject(name, MissingNode.getInstance(), requestedNanos);
    }

    boolean exists() {
        return !json.isMissingNode();
    }

    String resourceVersion() {
        return json.at("/metadata/resourceVersion").asText();
    }

    String uid() {
        return json.at("/metadata/uid").asText();
    }

    /** Returns a mutable copy of the annotations. */
    Map<String, String> annotations() {
        return texts("annotations");
    }

    /** Returns a mutable copy of the labels. */
    Map<String, String> labels() {
        return texts("labels");
    }

    private Map<String, String> texts(String field) {
        Map<String, String> texts = new TreeMap<>();
        json.path("metadata")
                .path(field)
                .properties()
                .forEach(each -> texts.put(each.getKey(), each.getValue().asText()));
        return texts;
    }
}
