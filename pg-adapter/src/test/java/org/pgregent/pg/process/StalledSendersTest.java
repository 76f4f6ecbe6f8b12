package org.pgregent.pg.process;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.HashMap;
import java.util.Map;
import org.junit.jupiter.api.Test;

class StalledSendersTest {
    private static final String SENDER = "postgres: demo: walsender replicator 10.0.0.2(4711) ";

    @Test
    void sendersThatAreFurthestOrMakeProgressAreSpared() {
        Map<String, String> before = Map.of(
                "checkpointer", "postgres: demo: checkpointer",
                "cascading", "postgres: demo: walreceiver streaming 2/0",
                "standby", SENDER + "streaming 1/A0",
                "another standby", SENDER + "streaming 1/A0",
                "slow", SENDER + "streaming 0/FF000000",
                "stuck", SENDER + "streaming 0/FF000000",
                "logical", SENDER + "START_REPLICATION");
        Map<String, String> now = new HashMap<>(before);
        now.put("slow", SENDER + "streaming 1/0");

        assertThat(StalledSenders.among(before, now)).containsExactlyInAnyOrder("stuck", "logical");
    }

    @Test
    void allAreSparedIfUpdateProcessTitleIsOff() {
        Map<String, String> titles = Map.of("standby", SENDER.strip(), "logical", SENDER.strip());

        assertThat(StalledSenders.among(titles, titles)).isEmpty();
    }
}
