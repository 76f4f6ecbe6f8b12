package org.pgregent.core.decide;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.TreeSet;
import java.util.stream.Stream;
import org.junit.jupiter.api.DynamicTest;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestFactory;
import org.pgregent.core.model.TaskKind;
import org.pgregent.core.rules.RuleBook;

/**
 * Runs the scenario tests in {@code src/test/resources/scenarios}. Each consists of comment lines, the inputs (see
 * {@link Scenario}) and the expected decision after an arrow. After an intended change of behavior, regenerate the
 * expected decisions with {@code -Drewrite=true} and review every changed line before committing.
 */
class ScenariosTest {

    private static final Path DIRECTORY = Path.of("src/test/resources/scenarios");
    private static final Decider DECIDER = new Decider(RuleBook.RULES);

    record ScenarioCase(Path file, int line, List<String> comment, List<String> situation, String answer) {
        /**
         * A line {@code without TEXT} leaves out the rule that begins so, to reach a check that only backs that rule
         * up.
         */
        Decision decide() {
            Decider decider = new Decider(RuleBook.RULES.stream()
                    .filter(rule ->
                            situation.stream().noneMatch(input -> ("without " + rule.sentence()).startsWith(input)))
                    .toList());
            return Scenario.parse(situation).decide(decider);
        }

        String actual() {
            Decision d = decide();
            return "→ %s because \"%s\"%s"
                            .formatted(
                                    d.action(),
                                    d.because(),
                                    d.memory().drain().held().isPresent() ? ", holding clients" : "")
                    + (situation.contains("announcement")
                            ? Scenario.parse(situation).announcement(d)
                            : "");
        }

        String rule() {
            return decide().rule();
        }
    }

    @TestFactory
    Stream<DynamicTest> everyScenarioYieldsTheExpectedDecision() throws IOException {
        if (Boolean.getBoolean("rewrite")) {
            rewrite();
        }
        return cases().stream()
                .map(scenario -> DynamicTest.dynamicTest(
                        scenario.file.getFileName() + ":" + scenario.line + " " + String.join(" ", scenario.comment),
                        () -> assertThat(scenario.actual()).isEqualTo(scenario.answer)));
    }

    @Test
    void everyPlaceThatDecidesIsReachedByAScenario() throws Exception {
        DecisionSites.run(ScenariosTest.class, "decideAll");
        assertThat(DecisionSites.unreached())
                .as("places in the rules that decide in no scenario")
                .isEmpty();
    }

    static void decideAll() throws IOException {
        cases().forEach(ScenarioCase::actual);
    }

    @Test
    void everyRuleIsCoveredByAScenario() throws IOException {
        TreeSet<String> uncovered = new TreeSet<>();
        RuleBook.RULES.forEach(rule -> uncovered.add(rule.sentence()));
        for (ScenarioCase scenario : cases()) {
            uncovered.remove(scenario.rule());
        }
        assertThat(uncovered).isEmpty();
    }

    /**
     * A PostgreSQL start that timed out may still succeed, and the agent must then forget the failure. Otherwise a
     * primary would give up the leader key immediately after a later crash.
     */
    @Test
    void aStartTimeoutIsForgottenOnceTheServerIsUp() {
        List<String> cluster = List.of("cluster leader=n2", "member n2 primary", "memory failed=START_REPLICA");
        for (String node : List.of("starting", "replica")) {
            List<String> situation = new ArrayList<>(cluster);
            situation.add("node " + node + " guard=idle");
            Decision decision = Scenario.parse(situation).decide(DECIDER);
            assertThat(decision.memory().failure(TaskKind.START_REPLICA).isPresent())
                    .as(node)
                    .isEqualTo(node.equals("starting"));
        }
        Decision primary = Scenario.parse(List.of(
                        "cluster leader=n1",
                        "member n1",
                        "node primary guard=armed",
                        "memory led failed=START_PRIMARY"))
                .decide(DECIDER);
        assertThat(primary.memory().failure(TaskKind.START_PRIMARY)).isEmpty();
    }

    @Test
    void aNodeThatSteppedDownIsEligibleAgainOnceAnotherNodeIsLeader() {
        for (String leader : List.of("", " leader=n2")) {
            Decision decision = Scenario.parse(List.of(
                            "cluster" + leader,
                            "member n2",
                            "node replica guard=idle",
                            "memory leaderless=5s backoff=20s",
                            "peers asked=1s n2=100/1"))
                    .decide(DECIDER);
            assertThat(decision.memory().race().noRaceUntil().isPresent())
                    .as(leader)
                    .isEqualTo(leader.isEmpty());
        }
    }

    /**
     * Patroni deletes the leader key a fraction of a second before it removes the primary role from its member key. A
     * standby that sees this state must therefore check again after 200 ms instead of a second.
     */
    @Test
    void aLeaderThatJustReleasedTheKeyIsRecheckedQuickly() {
        for (String failover : List.of("", " failover=n2/n1")) {
            for (String leaderless : List.of("0.1s", "5s")) {
                Decision decision = Scenario.parse(List.of(
                                "cluster optime=100" + failover,
                                "member n1",
                                "member n2 primary state=stopping pgregent",
                                "node replica guard=idle lsn=110",
                                "memory lastLeader=n2 leaderless=" + leaderless,
                                "peers asked=0.05s n2=unreachable"))
                        .decide(DECIDER);
                assertThat(decision.because()).contains("n2 was primary or last leader");
                assertThat(decision.revisitIn())
                        .as(leaderless + failover)
                        .isEqualTo(Duration.ofMillis(leaderless.equals("5s") ? 1000 : 200));
            }
        }
    }

    @Test
    void aRenewalThatBecameDueDuringTheCycleBeginsTheNextCycleAtOnce() {
        Decision decision = Scenario.parse(List.of(
                        "cluster leader=n1 optime=100 published=n1:100", "node primary lease=12s", "memory led"))
                .decide(DECIDER);

        assertThat(decision.action()).isInstanceOf(Action.Wait.class);
        assertThat(decision.revisitIn()).isLessThan(Duration.ofMillis(100));
    }

    static List<ScenarioCase> cases() throws IOException {
        List<ScenarioCase> scenarios = new ArrayList<>();
        for (Path file : files()) {
            List<String> comment = new ArrayList<>();
            List<String> situation = new ArrayList<>();
            int number = 0;
            for (String line : Files.readAllLines(file)) {
                number++;
                if (line.startsWith("#")) {
                    comment.add(line.substring(1).trim());
                } else if (line.startsWith("→")) {
                    scenarios.add(new ScenarioCase(file, number, List.copyOf(comment), List.copyOf(situation), line));
                    comment.clear();
                    situation.clear();
                } else if (!line.isBlank()) {
                    situation.add(line);
                }
            }
        }
        assertThat(scenarios).isNotEmpty();
        return scenarios;
    }

    private static List<Path> files() throws IOException {
        try (Stream<Path> files = Files.list(DIRECTORY)) {
            return files.filter(f -> f.toString().endsWith(".txt")).sorted().toList();
        }
    }

    private static void rewrite() throws IOException {
        for (Path file : files()) {
            StringBuilder text = new StringBuilder();
            for (ScenarioCase scenario : cases()) {
                if (scenario.file.equals(file)) {
                    scenario.comment.forEach(c -> text.append("# ").append(c).append('\n'));
                    scenario.situation.forEach(l -> text.append(l).append('\n'));
                    text.append(scenario.actual()).append("\n\n");
                }
            }
            Files.writeString(file, text.toString().stripTrailing() + "\n");
        }
    }
}
