package org.pgregent.core.sync;

import static org.assertj.core.api.Assertions.assertThat;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import java.io.IOException;
import java.io.InputStream;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.NavigableSet;
import java.util.Optional;
import java.util.Set;
import java.util.stream.Stream;
import java.util.zip.GZIPInputStream;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.pgregent.core.model.NodeName;
import org.pgregent.core.model.StandbyNames;
import org.pgregent.core.model.SyncSettings;
import org.pgregent.core.model.SyncView;
import org.pgregent.core.sync.SyncPlanner.Step;

/**
 * Looks up each answer in an oracle: the tables of a model whose states were all searched for a lost commit. It has a leader L and the
 * standbys a, b and c. "1 ab" is quorum 1 with the voters a and b, or the names "1 of (a,b)"; "-" is the empty set.
 */
class SyncPlannerTest {

    private static JsonNode oracle;

    @BeforeAll
    static void read() throws IOException {
        try (InputStream in = new GZIPInputStream(SyncPlannerTest.class.getResourceAsStream("/sync-oracle.json.gz"))) {
            oracle = new ObjectMapper().readTree(in);
        }
    }

    private static NavigableSet<String> set(String letters) {
        return StandbyNames.setOf(letters.chars().filter(Character::isLetter).mapToObj(Character::toString));
    }

    private static SyncView key(String text) {
        return new SyncView(Optional.of("L"), text.charAt(0) - '0', set(text));
    }

    private static StandbyNames names(String text, boolean any) {
        return new StandbyNames(text.charAt(0) - '0', set(text), any);
    }

    private static String text(int number, Set<String> set) {
        return number + " " + (set.isEmpty() ? "-" : String.join("", set));
    }

    private static List<String> texts(JsonNode array) {
        List<String> all = new ArrayList<>();
        array.forEach(each -> all.add(each.asText()));
        return all;
    }

    private static SyncSettings settings(String mode, int count) {
        return new SyncSettings(
                SyncSettings.Mode.valueOf(mode.toUpperCase(Locale.ROOT)), false, count, -1, Optional.empty());
    }

    /** The model keeps present standbys, and chooses others by their name. */
    private static StandbyNames wanted(SyncView key, StandbyNames names, Set<String> active, SyncSettings settings) {
        NavigableSet<String> chosen = StandbyNames.setOf(Stream.of(key.voters(), names.standbys(), active)
                .flatMap(Set::stream)
                .filter(active::contains)
                .distinct()
                .limit(settings.isQuorum() ? 3 : settings.nodeCount()));
        return new StandbyNames(Math.min(settings.nodeCount(), chosen.size()), chosen, settings.isQuorum());
    }

    @Test
    void eachWriteIsTheOneOfTheModel() {
        assertThat(oracle.get("plan")).hasSizeGreaterThan(10_000);
        for (JsonNode each : oracle.get("plan")) {
            List<String> row = texts(each);
            SyncSettings settings = settings(row.get(0), Integer.parseInt(row.get(1)));
            SyncView key = key(row.get(2));
            StandbyNames names = names(row.get(3), settings.isQuorum());
            String write = SyncPlanner.next(
                            key, names, wanted(key, names, set(row.get(4)), settings), set(row.get(5)), settings)
                    .map(SyncPlannerTest::text)
                    .orElse("nothing");
            assertThat(write).as("%s", row).isEqualTo(row.get(6));
        }
    }

    private static String text(Step step) {
        if (step instanceof Step.Names next) {
            return "names " + text(next.names().count(), next.names().standbys());
        }
        SyncView key = ((Step.Key) step).sync();
        return "sync " + text(key.quorum(), key.voters());
    }

    /** Also while the mode changes, in strict mode, and if sync_priority prefers another standby: the model's plans have none of these. */
    @Test
    void eachWriteTowardsAnyGoalIsAllowed() {
        Map<String, List<String>> safe = new HashMap<>();
        oracle.get("names_allowed").forEach(row -> safe.put(row.get("sync").asText(), texts(row.get("names"))));
        for (JsonNode row : oracle.get("sync_allowed")) {
            String key = row.get("sync").asText();
            List<String> allowed = Stream.concat(
                            texts(row.get("allowed")).stream().map("sync "::concat),
                            Stream.concat(safe.get(key).stream(), Stream.of("1 -"))
                                    .map("names "::concat))
                    .toList();
            for (String goal : safe.get("0 -")) {
                for (int flags = 0; flags < 4; flags++) {
                    boolean any =
                            flags % 2 == 0 || goal.charAt(0) - '0' < set(goal).size();
                    SyncSettings settings = new SyncSettings(
                            any ? SyncSettings.Mode.QUORUM : SyncSettings.Mode.ON, flags > 1, 1, -1, Optional.empty());
                    SyncPlanner.next(
                                    key(key),
                                    names(row.get("names").asText(), true),
                                    names(goal, any),
                                    set(row.get("confirmed").asText()),
                                    settings)
                            .ifPresent(step -> assertThat(text(step))
                                    .as("%s towards %s", row, goal)
                                    .isIn(allowed));
                }
            }
        }
    }

    @Test
    void namesAreSafeWhereTheModelAllowsThem() {
        List<String> all = texts(oracle.get("names_allowed").get(0).get("names"));
        for (JsonNode row : oracle.get("names_allowed")) {
            SyncView key = key(row.get("sync").asText());
            assertThat(all.stream().filter(names -> key.isSafeWith(names(names, true))))
                    .containsExactlyElementsOf(texts(row.get("names")));
        }
    }

    @Test
    void candidatesNeedTheVotesOfTheModel() {
        for (JsonNode each : oracle.get("race")) {
            List<String> row = texts(each);
            SyncView key = key(row.get(1));
            NodeName candidate = new NodeName(row.get(2));
            if (row.get(0).equals("quorum") || key.isMember(candidate)) {
                assertThat(set(row.get(3)).size() >= key.votesNeededBy(candidate))
                        .as("%s", row)
                        .isEqualTo(Boolean.parseBoolean(row.get(4)));
            }
        }
    }

    @Test
    void aNewLeaderBeginsWithTheKeyAndNamesOfTheModel() {
        for (JsonNode each : oracle.get("claim")) {
            List<String> row = texts(each);
            SyncView claimed = key(row.get(1)).claimedBy(new NodeName(row.get(2)));
            StandbyNames first = claimed.leastNames(settings(row.get(0), 1));
            assertThat(List.of(text(claimed.quorum(), claimed.voters()), text(first.count(), first.standbys())))
                    .as("%s", row)
                    .isEqualTo(row.subList(3, 5));
        }
    }
}
