package org.pgregent.ctl;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.junit.jupiter.api.DynamicTest;
import org.junit.jupiter.api.TestFactory;

/**
 * Compares the output of {@code regentctl} with that of {@code patronictl} for ten captured cluster states, reading the
 * state both from the DCS and from a member's REST API.
 */
class CapturesTest {

    private static final List<String> SITUATIONS = List.of(
            "01-three-nodes",
            "02-pending-restart",
            "03-paused",
            "04-synchronous",
            "05-quorum",
            "06-failsafe-and-permanent-slot",
            "07-scheduled",
            "08-after-switchover",
            "09-one-stopped",
            "10-one-gone");

    private record Command(String line, int exit, String stdout, String stderr) {
        static Command of(Map<?, ?> map) {
            return new Command(
                    map.get("args").toString(),
                    (Integer) map.get("exit"),
                    lines(map.get("stdout")),
                    lines(map.get("stderr")));
        }

        private static String lines(Object value) {
            return ((List<?>) value).stream().map(line -> line + "\n").collect(Collectors.joining());
        }

        /**
         * Returns whether this captured {@code patronictl} command can be replayed from the captured DCS keys alone.
         * That excludes {@code query}, which needs a real PostgreSQL server, and {@code switchover}, which ran after
         * the keys were captured.
         */
        boolean dependsOnlyOnDcsKeys() {
            return !line.startsWith("query") && !line.startsWith("switchover");
        }
    }

    @TestFactory
    Stream<DynamicTest> fromTheDcs() {
        return each(Optional.empty());
    }

    /**
     * Runs the commands with {@code --api-url}. {@code list nosuch} is skipped, because a member knows only its own
     * cluster.
     */
    @TestFactory
    Stream<DynamicTest> fromAnyMember() {
        return each(Optional.of("http://127.0.0.1:15502"));
    }

    private static Stream<DynamicTest> each(Optional<String> apiUrl) {
        return SITUATIONS.stream().flatMap(situation -> commands(situation).stream()
                .filter(Command::dependsOnlyOnDcsKeys)
                .filter(command -> apiUrl.isEmpty() || !command.line().equals("list nosuch"))
                .map(command -> DynamicTest.dynamicTest(
                        situation + " " + command.line(), () -> compare(situation, command, apiUrl))));
    }

    private static List<Command> commands(String situation) {
        try {
            return CtlFixture.list("/captured/" + situation + "-ctl.json").stream()
                    .map(item -> Command.of((Map<?, ?>) item))
                    .toList();
        } catch (IOException e) {
            throw new AssertionError(e);
        }
    }

    private static void compare(String situation, Command command, Optional<String> apiUrl) throws Exception {
        CtlFixture fixture = new CtlFixture(situation, Map.of()).withClusterResponses();
        CtlInProcess.Result result = fixture.run(apiUrl, "", command.line().split(" "));
        assertThat(comparable(result.stdout())).isEqualTo(comparable(command.stdout()));
        assertThat(result.stderr()).isEqualTo(command.stderr());
        assertThat(result.exit()).isEqualTo(command.exit());
    }

    private static String comparable(String text) {
        return text.replaceAll("(?m)^\\d{4}-\\d\\d-\\d\\d \\d\\d:\\d\\d:\\d\\d$", "TIME")
                .replaceAll("(?m)^\\w+ctl version .*$", "VERSION");
    }
}
