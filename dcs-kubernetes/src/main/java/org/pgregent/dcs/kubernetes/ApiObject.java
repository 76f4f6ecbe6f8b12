package org.pgregent.dcs.kubernetes;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.MissingNode;
import java.util.Map;
import java.util.TreeMap;

/**
 * One state of an object, or its absence.
 *
 * @param askedNanos taken before the request was sent; the state is not older than that
 */
record ApiObject(ObjectName name, JsonNode json, long askedNanos) {

    static ApiObject of(ObjectName.Resource resource, JsonNode json, long askedNanos) {
        return new ApiObject(new ObjectName(resource, json.at("/metadata/name").asText()), json, askedNanos);
    }

    static ApiObject absent(ObjectName name, long askedNanos) {
        return new ApiObject(name, MissingNode.getInstance(), askedNanos);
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

    /** A copy. */
    Map<String, String> annotations() {
        return texts("annotations");
    }

    /** A copy. */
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
