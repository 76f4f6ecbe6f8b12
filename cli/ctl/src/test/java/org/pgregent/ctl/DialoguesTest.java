package org.pgregent.ctl;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.junit.jupiter.api.DynamicTest;
import org.junit.jupiter.api.TestFactory;
import org.pgregent.ctl.client.ClusterState;

/**
 * Replays recorded {@code patronictl} sessions, each with its DCS keys, member responses and user input. Compares the
 * output, the REST requests, the DCS writes and the exit code.
 */
class DialoguesTest {

    /**
     * The recorded {@code patronictl} sessions that are not replayed, because {@code regentctl} deliberately behaves
     * differently. Maps the reason for a difference to the names of the sessions that it affects.
     */
    private static final Map<String, Set<String>> INTENDED_DIFFERENCES = Map.of(
            "connection errors use Java's messages, and are also reported in JSON output",
                    Set.of(
                            "version unreachable",
                            "demote-cluster unreachable",
                            "query nobody",
                            "query nobody, role",
                            "query nobody, member",
                            "query nobody, pretty",
                            "query nobody, json",
                            "query role any"),
            "a value that looks like a date is kept as a string instead of causing a crash", Set.of("edit-config text"),
            "there is no confirmation prompt if no member needs a restart", Set.of("restart pending asks of nobody"),
            "an unreachable member causes no crash, and the other members are still restarted",
                    Set.of("restart while one does not answer"));

    @TestFactory
    Stream<DynamicTest> matchPatronictl() throws IOException {
        return CtlFixture.list("/captured/ctl-dialogues.json").stream()
                .map(item -> ClusterState.withStringKeys((Map<?, ?>) item))
                .filter(dialogue -> INTENDED_DIFFERENCES.values().stream()
                        .noneMatch(names -> names.contains(dialogue.get("name").toString())))
                .map(dialogue -> DynamicTest.dynamicTest(dialogue.get("name").toString(), () -> replay(dialogue)));
    }

    private static void replay(Map<String, Object> dialogue) throws Exception {
        CtlFixture fixture = new CtlFixture(dialogue.get("situation").toString(), map(dialogue, "changed"));
        fixture.answers(map(dialogue, "answers"));
        Map<String, String> before = fixture.keys();
        String[] arguments = strings(dialogue, "args").toArray(String[]::new);
        CtlInProcess.Result result =
                fixture.run(dialogue.getOrDefault("input", "").toString(), arguments);
        int exit = (Integer) dialogue.get("exit");
        assertThat(result.exit()).as(result.toString()).isEqualTo(exit);
        if (exit == 2) {
            assertThat(result.stderr()).startsWith("Usage: regentctl").contains("\nTry 'regentctl", "\nError: ");
            return;
        }
        String stdout = String.join("\n", strings(dialogue, "stdout"));
        boolean endsWithNewline = !stdout.isEmpty() && !dialogue.containsKey("open_end");
        assertThat(comparable(result.stdout())).isEqualTo(comparable(endsWithNewline ? stdout + "\n" : stdout));
        if (dialogue.get("stderr") instanceof List) {
            assertThat(result.stderr()
                            .lines()
                            .filter(DialoguesTest::isAlsoPrintedByPatronictl)
                            .toList())
                    .isEqualTo(strings(dialogue, "stderr"));
        }
        assertThat(normalized(fixture.requests))
                .isEqualTo(withoutRetries(normalized(strings(dialogue, "requests")), map(dialogue, "answers")));
        Map<String, Object> dcsWrites = new TreeMap<>();
        Map<String, String> after = fixture.keys();
        Stream.concat(before.keySet().stream(), after.keySet().stream())
                .filter(key -> !String.valueOf(before.get(key)).equals(String.valueOf(after.get(key))))
                .forEach(key -> dcsWrites.put(key, after.get(key)));
        assertThat(dcsWrites).isEqualTo(map(dialogue, "wrote"));
    }

    private static Map<String, Object> map(Map<String, Object> dialogue, String field) {
        return new TreeMap<>(ClusterState.withStringKeys((Map<?, ?>) dialogue.getOrDefault(field, Map.of())));
    }

    private static List<String> strings(Map<String, Object> dialogue, String field) {
        return ((List<?>) dialogue.getOrDefault(field, List.of()))
                .stream().map(Object::toString).collect(Collectors.toList());
    }

    /**
     * Returns false for stderr lines that only {@code regentctl} prints; {@code patronictl} logs them or omits them.
     */
    private static boolean isAlsoPrintedByPatronictl(String line) {
        return !line.matches("Member \\w+ is not accessible: .*|.* members didn't recognized pause state after .*"
                + "|Warning: this version of pgregent does not support .*|Warning: the agents keep their .*"
                + "|Warning: make sure that the former primary is down.*");
    }

    /**
     * Removes from a recorded {@code patronictl} request list the retries to a member that did not answer, because
     * {@code regentctl} tries the next member instead of retrying. Other repeated requests are kept.
     */
    private static List<String> withoutRetries(List<String> requests, Map<String, Object> answers) {
        List<String> sent = new ArrayList<>();
        for (String request : requests) {
            String methodAndPath = request.replaceFirst("^\\d+ (\\S+ \\S+).*", "$1");
            boolean unreachable = answers.get(methodAndPath) instanceof List<?> answer
                    && answer.get(0).equals(0);
            if (!unreachable || !sent.contains(request)) {
                sent.add(request);
            }
        }
        return sent;
    }

    /**
     * Normalizes requests for comparison: an empty candidate becomes null, and requests under {@code /regent/}, which
     * only {@code regentctl} sends, are dropped.
     */
    private static List<String> normalized(List<String> requests) {
        return requests.stream()
                .map(request -> request.replace("\"candidate\": \"\"", "\"candidate\": null"))
                .filter(request -> !request.contains(" /regent/"))
                .toList();
    }

    /** Replaces timestamps and the program version with placeholders. */
    private static String comparable(String text) {
        return text.replaceAll("\\d{4}-\\d\\d-\\d\\d \\d\\d:\\d\\d:\\d\\d(\\.\\d{5})?", "TIME")
                .replaceAll("e\\.g\\. \\d{4}-\\d\\d-\\d\\dT\\d\\d:\\d\\d", "e.g. TIME")
                .replaceAll("(?m)^\\w+ctl version .*$", "VERSION");
    }
}
