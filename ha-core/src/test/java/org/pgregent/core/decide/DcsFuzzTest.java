package org.pgregent.core.decide;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatCode;

import com.fasterxml.jackson.databind.ObjectMapper;
import java.io.IOException;
import java.io.InputStream;
import java.math.BigDecimal;
import java.math.BigInteger;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collections;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Random;
import java.util.TreeMap;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.Test;
import org.pgregent.core.cluster.ClusterLayout;
import org.pgregent.core.model.ClusterView;
import org.pgregent.core.rules.RuleBook;
import org.pgregent.dcs.spi.DcsSnapshot;
import org.pgregent.dcs.spi.DcsSnapshot.Entry;
import org.pgregent.dcs.spi.Version;

/**
 * Fuzzes the contents of the DCS, which operators and other programs also write to. If a malformed value made the
 * decision logic throw, every agent would stop its PostgreSQL.
 */
class DcsFuzzTest {

    private static final String BASE = "/service/bench";
    private static final ObjectMapper JSON = new ObjectMapper();
    private static final Decider DECIDER = new Decider(RuleBook.RULES);

    private static final List<@Nullable Object> UNEXPECTED_VALUES = Collections.unmodifiableList(Arrays.asList(
            null,
            -1,
            0,
            1.5,
            Long.MAX_VALUE,
            Long.MIN_VALUE,
            0xFFFF_FFFFL,
            BigInteger.ONE.shiftLeft(64).add(BigInteger.ONE),
            new BigDecimal("1e400"),
            true,
            "",
            " ",
            "n1",
            "a/b",
            "a\nb",
            "postgres://,:5432/p",
            "postgres://h:99999/ü?",
            "1" + " ".repeat(50),
            List.of(),
            Map.of(),
            Collections.singletonList(null),
            Collections.singletonMap("n1", null),
            List.of(Map.of("name", List.of())),
            Map.of("", List.of(1))));

    private static final List<String> NOT_JSON =
            List.of("", " ", "null", "[null]", "7", "{", "a:b", "\"", "[".repeat(900), "{\"a\": 1e9999999999}", "a\nb");

    private final Random random = new Random(20_261_223);

    @Test
    void malformedDcsValuesNeverMakeADecisionThrow() throws IOException {
        ClusterLayout layout = new ClusterLayout(BASE);
        List<Map<String, String>> snapshots = new ArrayList<>();
        for (String name : List.of("01-three-nodes", "05-quorum", "06-failsafe-and-permanent-slot", "07-scheduled")) {
            snapshots.add(captured(name));
        }
        List<ScenariosTest.ScenarioCase> scenarios = ScenariosTest.cases();
        for (int i = 0; i < 10_000; i++) {
            Map<String, String> contents = new TreeMap<>(snapshots.get(i % snapshots.size()));
            for (int changes = random.nextInt(4); changes >= 0; changes--) {
                List<String> keys = List.copyOf(contents.keySet());
                contents.compute(keys.get(random.nextInt(keys.size())), (key, value) -> corrupt(String.valueOf(value)));
            }
            ScenariosTest.ScenarioCase scenario = scenarios.get(random.nextInt(scenarios.size()));
            assertThatCode(() -> {
                        ClusterView view = layout.parse(snapshot(contents), Scenario.NOW);
                        Scenario.parse(scenario.situation()).decide(DECIDER, view);
                    })
                    .as("%s with %s", scenario.situation(), contents)
                    .doesNotThrowAnyException();
        }
    }

    private String corrupt(String text) {
        if (random.nextInt(10) == 0) {
            return NOT_JSON.get(random.nextInt(NOT_JSON.size()));
        }
        try {
            return JSON.writeValueAsString(corrupt(JSON.readValue(text, Object.class), true));
        } catch (IOException notJson) {
            return random.nextBoolean() ? text : String.valueOf(unexpectedValue());
        }
    }

    /** Returns a copy of the JSON value in which one random element is replaced by an unexpected value. */
    private @Nullable Object corrupt(@Nullable Object value, boolean top) {
        if (!top && random.nextInt(3) == 0) {
            return unexpectedValue();
        }
        if (value instanceof Map<?, ?> map && !map.isEmpty()) {
            Map<Object, @Nullable Object> copy = new LinkedHashMap<>(map);
            Object key = List.copyOf(map.keySet()).get(random.nextInt(map.size()));
            copy.put(key, corrupt(map.get(key), false));
            return copy;
        }
        if (value instanceof List<?> list && !list.isEmpty()) {
            List<@Nullable Object> copy = new ArrayList<>(list);
            int at = random.nextInt(list.size());
            copy.set(at, corrupt(list.get(at), false));
            return copy;
        }
        return unexpectedValue();
    }

    private @Nullable Object unexpectedValue() {
        return UNEXPECTED_VALUES.get(random.nextInt(UNEXPECTED_VALUES.size()));
    }

    private static DcsSnapshot snapshot(Map<String, String> contents) {
        TreeMap<String, Entry> entries = new TreeMap<>();
        contents.forEach((key, value) -> entries.put(
                key, new Entry(value.getBytes(StandardCharsets.UTF_8), new Version("1"), Optional.of("lease-1"))));
        return new DcsSnapshot(entries);
    }

    /** Loads a captured DCS snapshot and gives it the system identifier that the scenarios use. */
    private static Map<String, String> captured(String situation) throws IOException {
        try (InputStream in = DcsFuzzTest.class.getResourceAsStream("/captured/" + situation + ".json")) {
            Map<String, String> contents = new TreeMap<>();
            JSON.readTree(in)
                    .properties()
                    .forEach(e ->
                            contents.put(e.getKey(), e.getValue().get("value").asText()));
            contents.put(BASE + "/initialize", Scenario.ID);
            contents.put(
                    BASE + "/history",
                    "[[1,25149760,\"no recovery target specified\",\"2026-01-01T00:00:00+00:00\",\"n1\"]]");
            assertThat(contents).containsKey(BASE + "/status");
            return contents;
        }
    }
}
