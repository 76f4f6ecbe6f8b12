package org.pgregent.core.stop;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.pgregent.core.stop.Interruption.Response;

/** Checks that docs/planned-stop.md matches the tables. {@code bin/dev/write-reference} regenerates the file. */
class PlannedStopTest {

    private static final Path FILE = Path.of("../docs/planned-stop.md");

    private static final String PAGE = """
            # The planned stop of a primary

            This page is generated from the tables in `core/stop` by `bin/dev/write-reference`; do not edit it.

            The leader stops a healthy primary for one of these purposes. A switchover keeps the leader key until a successor has all
            WAL, so it can be rolled back ([ADR 12](adr/0012-switchover.md)).

            | Purpose | Checkpoint first | If clients do not [drain](pgbouncer.md) in time | Attempts to stop, of one minute each |
            | --- | --- | --- | --- |
            %s
            A restart stops and starts PostgreSQL in one task, and a demotion to a standby cluster consists of the stop alone, so the
            phases below apply to the others.

            ## The phases of a switchover

            ```mermaid
            stateDiagram-v2
                [*] --> CONNECT: a candidate is ready
                CONNECT --> CHECKPOINT
                CHECKPOINT --> DRAIN
                DRAIN --> STOP
                STOP --> CONFIRM: the shutdown checkpoint is written
                CONFIRM --> [*]: a candidate has all WAL, and the key is released
                CONFIRM --> TAKE_BACK: none confirms that in time
                TAKE_BACK --> [*]: the primary runs again
            %s```

            ## Interruptions

            ```
            %s```

            | Response | Meaning |
            | --- | --- |
            | `CONTINUE` | The stop goes on as soon as it can. Without the DCS, the lease still limits how long the primary runs. |
            | `TAKE_OVER` | It continues in the same phase as an agent shutdown. Clients that are held stay held, a drain that times out only causes a warning, and any member with all WAL may take over. |
            | `ROLL_BACK` | The request is deleted, and PostgreSQL starts as primary again. |
            | `ABANDON` | The stop is forgotten. A primary that still runs and leads resumes its clients. |

            * `PAUSE` does not interrupt a request that names its candidate. In a paused cluster, a failover that crashes is rolled back, and an
              agent that is stopped exits at once, leaving PostgreSQL and the keys as they are.
            * With `primary_stop_timeout`, a crash releases the key instead of rolling back, if the synchronous standbys have all commits.
            * An agent that shuts down never rolls back. If no member has all WAL, it exits and lets its lease expire, unless there is no
              candidate at all or, in asynchronous mode, one is within `maximum_lag_on_failover`.
            * If the agent is killed, the guard stops PostgreSQL before the lease ends, and the other agents end the drain by their own timers.
            """;

    private static String words(Enum<?> constant) {
        return constant.name().toLowerCase(Locale.ROOT).replace('_', ' ');
    }

    private static String edges() {
        List<String> edges = new ArrayList<>();
        for (Phase phase : Phase.values()) {
            for (Response response : List.of(Response.TAKE_OVER, Response.ROLL_BACK, Response.ABANDON)) {
                String causes = Stream.of(Interruption.values())
                        .filter(interruption -> interruption.responseOf(Purpose.SWITCHOVER, phase) == response)
                        .map(PlannedStopTest::words)
                        .collect(Collectors.joining(", "));
                if (!causes.isEmpty()) {
                    edges.add("    %s --> %s: %s\n"
                            .formatted(phase, response == Response.ROLL_BACK ? Phase.TAKE_BACK : response, causes));
                }
            }
        }
        return String.join("", edges);
    }

    @Test
    void everyPurposeWithPhasesHasARowForEachPhase() {
        for (Purpose purpose : Purpose.values()) {
            if (purpose != Purpose.RESTART && purpose != Purpose.DEMOTION) {
                assertThat(Phase.values())
                        .allMatch(phase -> Interruption.LOST_KEY.responseOf(purpose, phase) == Response.ABANDON);
            }
        }
    }

    @Test
    void thePageIsUpToDate() throws IOException {
        String purposes = Stream.of(Purpose.values())
                .map(purpose -> "| %s | %s | %s | %d |\n"
                        .formatted(
                                words(purpose),
                                words(purpose.checkpoint()),
                                purpose.drain() == Purpose.Drain.NONE
                                        ? "there is no drain"
                                        : "it " + words(purpose.drain()),
                                purpose.stopAttempts()))
                .collect(Collectors.joining());
        String now = PAGE.formatted(purposes, edges(), Interruption.TABLE);
        if (Boolean.getBoolean("rewrite")) {
            Files.writeString(FILE, now);
        }
        assertThat(FILE)
                .content()
                .as("run bin/dev/write-reference and commit the difference")
                .isEqualTo(now);
    }
}
