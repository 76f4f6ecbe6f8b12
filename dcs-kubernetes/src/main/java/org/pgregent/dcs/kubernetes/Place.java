package org.pgregent.dcs.kubernetes;

import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.pgregent.dcs.spi.DcsException;

/** Where and how one key is stored. This class stores it as the text of one annotation; subclasses do more. */
class Place {

    private final String key;
    private final ObjectName object;
    private final String name;

    Place(String key, ObjectName object, String name) {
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

    /** All annotations that make up the key. */
    List<String> annotationNames() {
        return List.of(name);
    }

    Optional<byte[]> read(Map<String, String> annotations) {
        return Optional.ofNullable(annotations.get(name)).map(text -> text.getBytes(StandardCharsets.UTF_8));
    }

    /** Also called at each renewal. */
    void write(Edit edit, byte[] value, Optional<Duration> ttl) throws DcsException {
        edit.annotations().put(name, new String(value, StandardCharsets.UTF_8));
    }

    void delete(Edit edit) {
        edit.annotations().remove(name);
    }

    /** Whether no other key is in the object and no renewal changes it. Then its resourceVersion is the key's version. */
    boolean fillsObject() {
        return false;
    }

    /** The ttl of the key if another program has written it. */
    Optional<Duration> foreignTtl(Map<String, String> annotations) {
        return Optional.empty();
    }

    final boolean isInPod() {
        return object.resource() == ObjectName.Resource.PODS;
    }
}
