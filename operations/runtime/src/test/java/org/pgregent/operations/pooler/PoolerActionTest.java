package org.pgregent.operations.pooler;

import static org.assertj.core.api.Assertions.assertThat;

import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.pgregent.operations.pooler.PoolerAction.Observations;

class PoolerActionTest {

    @ParameterizedTest(name = "{0}")
    @CsvSource(delimiter = '|', textBlock = """
            # situation              | on    | drain | stale | fit   | leader| TLS   | runs  | action
            disabled                 | false | false | false | true  | true  | true  | true  | STOP
            disabled during a drain  | false | true  | true  | false | false | false | true  | STOP
            drain                    | true  | true  | false | true  | true  | true  | true  | CONFIRM_ONLY
            drain defers a restart   | true  | true  | true  | true  | true  | true  | true  | CONFIRM_ONLY
            drain defers a refusal   | true  | true  | false | false | false | false | false | CONFIRM_ONLY
            new startup settings     | true  | false | true  | true  | true  | true  | true  | RESTART
            restart needs no leader  | true  | false | true  | true  | false | false | true  | RESTART
            restart precedes refusal | true  | false | true  | false | true  | true  | true  | RESTART
            unfit settings           | true  | false | false | false | true  | true  | true  | REFUSE_SETTINGS
            refusal needs no leader  | true  | false | false | false | false | false | false | REFUSE_SETTINGS
            no leader                | true  | false | false | true  | false | true  | false | WAIT
            no TLS settings          | true  | false | false | true  | true  | false | false | WAIT
            adopted without a leader | true  | false | false | true  | false | true  | true  | WAIT
            not running              | true  | false | false | true  | true  | true  | false | START
            running                  | true  | false | false | true  | true  | true  | true  | CHECK_AND_RELOAD
            """)
    void choosesTheNextAction(
            String situation,
            boolean enabled,
            boolean holdsClients,
            boolean startupOutdated,
            boolean settingsFit,
            boolean knowsLeader,
            boolean knowsTls,
            boolean running,
            PoolerAction expected) {
        Observations seen =
                new Observations(enabled, holdsClients, startupOutdated, settingsFit, knowsLeader, knowsTls, running);

        assertThat(PoolerAction.next(seen)).as(situation).isEqualTo(expected);
    }

    @Test
    void aRestartLeadsToAStartInTheSameCheckUnlessTheSettingsAreUnfit() {
        Observations outdated = Observations.beforeQueries(true, false, true, true);
        Observations ready = outdated.afterStop(true).withLeaderAndTls(true, true);

        assertThat(PoolerAction.next(outdated)).isEqualTo(PoolerAction.RESTART);
        assertThat(PoolerAction.next(outdated.afterStop(false))).isEqualTo(PoolerAction.REFUSE_SETTINGS);
        assertThat(PoolerAction.next(ready.withRunning(false))).isEqualTo(PoolerAction.START);
    }
}
