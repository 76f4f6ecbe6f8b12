package org.pgregent.rest;

import java.io.IOException;
import java.io.InputStream;
import java.nio.charset.StandardCharsets;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import org.pgregent.core.cluster.ClusterLayout;
import org.pgregent.core.cluster.Json;
import org.pgregent.core.model.ClusterView;
import org.pgregent.dcs.spi.DcsSnapshot;
import org.pgregent.dcs.spi.DcsSnapshot.Entry;
import org.pgregent.dcs.spi.Version;

/** Loads REST responses and DCS contents that were captured from a Patroni cluster. */
public final class Captured {

    private Captured() {}

    public static String text(String file) throws IOException {
        try (InputStream in = Captured.class.getResourceAsStream("/captured/" + file)) {
            return new String(in.readAllBytes(), StandardCharsets.UTF_8).stripTrailing();
        }
    }

    static ClusterView cluster(String situation) throws IOException {
        Map<String, Object> keys = Json.object(text(situation + "-store.json")).orElseThrow();
        TreeMap<String, Entry> entries = new TreeMap<>();
        keys.forEach((key, value) -> entries.put(
                key, new Entry(value.toString().getBytes(StandardCharsets.UTF_8), new Version("1"), Optional.empty())));
        return new ClusterLayout("/service/bench").parse(new DcsSnapshot(entries), 1);
    }
}
