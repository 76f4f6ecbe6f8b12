package org.pgregent.setup;

import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.util.Map;
import org.junit.jupiter.api.Test;
import org.pgregent.operations.provisioning.ServerState;
import org.pgregent.operations.provisioning.SetupException;

class RotationTest {

    private static void check(String n1, String n2) throws SetupException {
        ServerState.requireOnePrimary(
                Map.of("n1", ServerState.parse(n1), "n2", ServerState.parse(n2), "n3", ServerState.parse("WITNESS ")));
    }

    @Test
    void aFormerPrimaryIsNeitherKeptNorStarted() throws Exception {
        check("PRIMARY 2", "STANDBY 1");
        assertThatThrownBy(() -> check("PRIMARY 1", "STANDBY 2"))
                .hasMessageContaining("n2 is on a later timeline than n1");
        assertThatThrownBy(() -> check("STOPPED_PRIMARY start", "PRIMARY 2"))
                .hasMessageContaining("must not be started: use --without n1");
        assertThatThrownBy(() -> check("STOPPED_PRIMARY start", "STANDBY 1"))
                .hasMessageContaining("start it there with 'start'");
    }

    @Test
    void allStoppedServersAreNamedAtOnceButNeverTwoPrimaries() {
        assertThatThrownBy(() -> check("STOPPED_PRIMARY one", "STOPPED_STANDBY two"))
                .hasMessageContainingAll("with 'one'", "with 'two'");
        assertThatThrownBy(() -> check("STOPPED_PRIMARY one", "STOPPED_PRIMARY two"))
                .hasMessageNotContaining("start it there");
    }

    @Test
    void aHeldStandbyIsNotStarted() {
        assertThatThrownBy(() -> check("PRIMARY 1", "BETWEEN_GENERATIONS "))
                .hasMessageContaining("regentctl upgrade --finish")
                .hasMessageNotContaining("start it there");
    }
}
