package org.pgregent.dcs.kubernetes;

import java.util.List;
import java.util.Map;
import org.pgregent.dcs.spi.DcsRefusedException;

/** Maps DCS keys to Kubernetes objects. A prefix is the key path of one cluster, such as {@code /service/main}. */
interface Layout {

    /** Returns the resource type (Endpoints or ConfigMaps) that holds the keys that are not stored in pods. */
    ObjectName.Resource resource();

    String prefixOf(String key);

    Map<String, String> labels(String prefix);

    default Map<String, String> selector(String prefix, ObjectName.Resource resource) {
        return labels(prefix);
    }

    KeyMapping mapping(String key) throws DcsRefusedException;

    /** Returns the mappings of the cluster's keys that this object can hold. */
    List<KeyMapping> mappings(String prefix, ApiObject object);

    /** Called with each object state that a read or write returns, unless a newer state is already known. */
    default void onObjectState(ApiObject object) {}

    /** Called before this process tries to write a value, whether or not the write then succeeds. */
    default void beforeWrite(KeyMapping mapping, byte[] value) {}

    /** Adds the labels and other metadata that the object needs in addition to its keys. */
    default void complete(String prefix, Edit edit) throws DcsRefusedException {
        edit.labels().putAll(labels(prefix));
    }

    /** Returns auxiliary objects that hold no keys. They are created if the service account has the permission. */
    default List<Edit> auxiliaryObjects(String prefix) {
        return List.of();
    }
}
