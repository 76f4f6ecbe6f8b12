package org.pgregent.core.agent;

import static org.assertj.core.api.Assertions.assertThat;

import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import org.junit.jupiter.api.Test;
import org.pgregent.core.decide.Action;
import org.pgregent.core.decide.Decision;
import org.pgregent.core.decide.Memory;
import org.pgregent.core.model.Now;
import org.pgregent.core.model.Timeline;

class StallWarningsTest {

    private final StallWarnings stalls = new StallWarnings();
    private final List<String> warnings = new ArrayList<>();
    private int timeline = 1;

    private static Decision waiting(String because) {
        return new Decision(new Action.Wait(), because, Memory.startingAt(0), Duration.ofSeconds(1), "rule");
    }

    private void decide(Decision decision, int second) {
        Now now = new Now(Duration.ofSeconds(second).toNanos(), Instant.EPOCH, 0);
        stalls.after(decision, Optional.of(new Timeline(timeline)), now, Duration.ofSeconds(30))
                .ifPresent(warnings::add);
    }

    @Test
    void aWaitIsReportedOnceAfterAMinuteAlthoughOtherDecisionsComeInBetween() {
        for (int second = 0; second < 300; second += 10) {
            decide(waiting("attempt " + second / 10 + " failed").withRemedy("Run this."), second);
            decide(waiting("updated leader lock"), second + 1);
        }
        assertThat(warnings).containsExactly("No progress for 60 s: attempt 6 failed. Run this.");
    }

    @Test
    void theWaitsOfConsecutiveSwitchoversDoNotAddUp() {
        for (int second = 0; second < 300; second += 5) {
            decide(waiting("waiting for the candidate").withRemedy("Run this."), second);
            timeline++;
        }
        assertThat(warnings).isEmpty();
    }

    @Test
    void shortWaitsDoNotAddUpAndALaterStallIsReportedAgain() {
        for (int second : new int[] {0, 20, 40, 100, 120, 140}) {
            decide(waiting("starting").withRemedy("Run this."), second);
        }
        assertThat(warnings).isEmpty();
        for (int second : new int[] {160, 300, 330, 360}) {
            decide(waiting("starting").withRemedy("Run this."), second);
        }
        assertThat(warnings).hasSize(2);
    }
}
