package org.pgregent.setup;

import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.util.Map;
import org.junit.jupiter.api.Test;

class RotationTest {

    @Test
    void aFormerPrimaryIsNeitherKeptNorStarted() throws Exception {
        Rotation.requireOnePrimary(Map.of("n1", "primary 2", "n2", "standby 1", "witness", ""));
        assertThatThrownBy(() -> Rotation.requireOnePrimary(Map.of("n1", "primary 1", "n2", "standby 2")))
                .hasMessageContaining("n2 is on a later timeline than n1");
        assertThatThrownBy(() -> Rotation.requireOnePrimary(Map.of("n1", "stopped start # primary", "n2", "primary 2")))
                .hasMessageContaining("must not be started: use --without n1");
        assertThatThrownBy(() -> Rotation.requireOnePrimary(Map.of("n1", "stopped start # primary", "n2", "standby 1")))
                .hasMessageContaining("start it there with 'start # primary'");
    }
}
