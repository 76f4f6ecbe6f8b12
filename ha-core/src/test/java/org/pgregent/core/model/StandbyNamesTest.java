package org.pgregent.core.model;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.Map;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class StandbyNamesTest {

    @ParameterizedTest
    @ValueSource(
            strings = {
                "",
                "n2",
                "\"postgres-1\"",
                "2 (a,b)",
                "ANY 1 (a)",
                "ANY 2 (\"1\",\"a\"\" b\",\"any\",\"First\")",
                StandbyNames.PLACEHOLDER,
                "ANY 1 (" + StandbyNames.PLACEHOLDER + ")"
            })
    void roundTrips(String text) {
        assertThat(StandbyNames.parse(text)).hasToString(text);
    }

    @Test
    void parsesAlternativeSpellings() {
        assertThat(StandbyNames.parse(" first 2 ( B , \"a\" ) ")).isEqualTo(StandbyNames.parse("2 (a,b)"));
        assertThat(StandbyNames.parse("a, b").count()).isOne();
    }

    @Test
    void aWildcardIsNotSafeForTheSyncKey() {
        SyncView key = SyncView.of(Map.of("leader", "n1", "sync_standby", "N2"));
        assertThat(key.isSafeWith(StandbyNames.parse("n2"))).isTrue();
        assertThat(key.isSafeWith(StandbyNames.parse("ANY 2 (n2,*)"))).isFalse();
    }
}
