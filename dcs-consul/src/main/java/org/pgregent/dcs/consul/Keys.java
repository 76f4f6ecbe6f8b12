package org.pgregent.dcs.consul;

import com.ecwid.consul.v1.ConsistencyMode;
import com.ecwid.consul.v1.QueryParams;
import com.ecwid.consul.v1.kv.model.GetBinaryValue;
import java.util.List;
import java.util.Optional;
import java.util.TreeMap;
import org.jspecify.annotations.Nullable;
import org.pgregent.dcs.spi.DcsDeadline;
import org.pgregent.dcs.spi.DcsException;
import org.pgregent.dcs.spi.DcsSnapshot;
import org.pgregent.dcs.spi.Version;

/** Reads keys from Consul. Consul's keys have no leading slash, and a key's version is its {@code ModifyIndex}. */
final class Keys {

    private final ConsulHttp http;
    private final ConsulSettings settings;

    Keys(ConsulHttp http, ConsulSettings settings) {
        this.http = http;
        this.settings = settings;
    }

    static String toConsulKey(String key) {
        return key.startsWith("/") ? key.substring(1) : key;
    }

    static String fromConsulKey(String key) {
        return "/" + key;
    }

    static Version version(long index) {
        return new Version(Long.toString(index));
    }

    /** Reads an atomic, up-to-date snapshot, using Consul's consistent mode. */
    DcsSnapshot readAll(String prefix, DcsDeadline deadline) throws DcsException {
        TreeMap<String, DcsSnapshot.Entry> entries = new TreeMap<>();
        for (GetBinaryValue value : read(toConsulKey(prefix) + "/", deadline)) {
            // Skip entries that end with a slash: other tools create them as directory placeholders.
            if (!value.getKey().endsWith("/")) {
                entries.put(fromConsulKey(value.getKey()), entry(value));
            }
        }
        return new DcsSnapshot(entries);
    }

    Optional<Version> current(String key, DcsDeadline deadline) throws DcsException {
        return read(toConsulKey(key), deadline).stream()
                .filter(value -> value.getKey().equals(toConsulKey(key)))
                .map(value -> version(value.getModifyIndex()))
                .findFirst();
    }

    private List<GetBinaryValue> read(String prefix, DcsDeadline deadline) throws DcsException {
        QueryParams consistent = new QueryParams(settings.datacenter().orElse(null), ConsistencyMode.CONSISTENT);
        @Nullable
        List<GetBinaryValue> values = http.call(
                        client -> client.getKVBinaryValues(ConsulHttp.encoded(prefix), consistent), deadline)
                .getValue();
        return values == null ? List.of() : values;
    }

    private static DcsSnapshot.Entry entry(GetBinaryValue value) {
        byte[] bytes = value.getValue();
        return new DcsSnapshot.Entry(
                bytes == null ? new byte[0] : bytes,
                version(value.getModifyIndex()),
                Optional.ofNullable(value.getSession()).filter(session -> !session.isEmpty()));
    }
}
