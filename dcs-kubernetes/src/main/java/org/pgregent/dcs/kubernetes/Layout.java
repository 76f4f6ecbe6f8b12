package org.pgregent.dcs.kubernetes;

import java.util.List;
import java.util.Map;
import org.pgregent.dcs.spi.DcsRefusedException;

/** Maps keys to objects. A folder is the path of one cluster, such as {@code /service/main}. */
interface Layout {

    /** Of the objects that are no pods. */
    ObjectName.Resource resource();

    String folderOf(String key);

    /** All objects of the folder have them. */
    Map<String, String> labels(String folder);

    /** The labels by which they are found. */
    default Map<String, String> selector(String folder, ObjectName.Resource resource) {
        return labels(folder);
    }

    /** @throws DcsRefusedException if the layout has no such key */
    Place place(String key) throws DcsRefusedException;

    /** The keys of the folder that may be in this object. */
    List<Place> places(String folder, ApiObject object);

    /** Hears of each state that a read or a write returns, unless a later one is known. */
    default void seen(ApiObject object) {}

    /** Hears of each value that this process wants to write, also if that fails. */
    default void offered(Place place, byte[] value) {}

    /** Adds what the object needs apart from its keys. */
    default void complete(String folder, Edit edit) throws DcsRefusedException {
        edit.labels().putAll(labels(folder));
    }

    /** Objects without keys that are created if the account may. */
    default List<Edit> companions(String folder) {
        return List.of();
    }
}
