package org.pgregent.dcs.kubernetes;

import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.pgregent.dcs.spi.DcsException;

/** Maps one DCS key to a Kubernetes object. This base class stores the value as the text of a single annotation. */
class KeyMapping {

    private final String key;
    private final ObjectName object;
    private final String name;

    KeyMapping(String key, ObjectName object, String name) {
        this.key = key;
        this.object = object;
        this.name = name;
    }

    final String key() {
        return key;
    }

    final ObjectName object() {
        return object;
    }

    final String stampName() {
        return "pgregent.org/" + name;
    }

    List<String> annotationNames() {
        return List.of(name);
    }

    Optional<byte[]> read(Map<String, String> annotations) {
        return Optional.ofNullable(annotations.get(name)).map(text -> text.getBytes(StandardCharsets.UTF_8));
    }

    /** Writes the key's value into the object's annotations. A lease renewal also calls this, to rewrite the key. */
    void write(Edit edit, byte[] value, Optional<Duration> ttl) throws DcsException {
        edit.annotations().put(name, new String(value, StandardCharsets.UTF_8));
    }

    void delete(Edit edit) {
        edit.annotations().remove(name);
    }

    /** Whether this key has its Kubernetes object to itself. If so, the resourceVersion is the key's version. */
    boolean fillsObject() {
        return false;
    }

    /** Returns the key's ttl for the case that another program, such as Patroni, wrote it; empty if it has none. */
    Optional<Duration> foreignTtl(Map<String, String> annotations) {
        return Optional.empty();
    }

    final boolean isInPod() {
        return object.resource() == ObjectName.Resource.PODS;
    }
}
