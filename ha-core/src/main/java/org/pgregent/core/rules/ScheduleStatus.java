package org.pgregent.core.rules;

import java.time.Duration;
import java.time.Instant;
import java.util.Locale;
import java.util.Optional;
import org.pgregent.core.decide.Decision;
import org.pgregent.core.decide.Situation;

enum ScheduleStatus {
    AHEAD,
    NOW,
    /** The scheduled restart or switchover is more than 1.5 times loop_wait overdue, and is canceled. */
    MISSED;

    static ScheduleStatus of(Situation s, Instant due) {
        Duration left = Duration.between(s.now().wall(), due);
        Duration stale = s.settings().loopWait().multipliedBy(3).dividedBy(2);
        if (left.plus(stale).isNegative()) {
            return MISSED;
        }
        return left.compareTo(Duration.ZERO) > 0 ? AHEAD : NOW;
    }

    static Optional<Decision> await(Situation s, String what, String at, Instant due) {
        Duration left = Duration.between(s.now().wall(), due);
        String because =
                String.format(Locale.ROOT, "Awaiting %s at %s (in %.0f seconds)", what, at, left.toMillis() / 1000.0);
        Duration wait = left.compareTo(s.settings().loopWait()) < 0
                ? left
                : s.settings().loopWait();
        return s.waitBecause(because, wait.isNegative() ? Duration.ZERO : wait);
    }
}
