package org.pgregent.core.decide;

import java.time.Duration;

/** How long the loop may sleep after a decision. */
final class Pace {

    /** A pass that only waits sleeps at least this long, or the loop would spin. */
    private static final Duration SHORTEST_WAIT = Duration.ofMillis(20);

    private static final Duration WHILE_CLIENTS_WAIT = Duration.ofMillis(500);

    private Pace() {}

    /** No sleep may be so long that a lease in hand could not be renewed, or PostgreSQL not be stopped, in time. */
    static Duration sleep(Situation s, Action action, Memory next, Duration atMost) {
        long now = s.now().monotonicNanos();
        Duration sleep = shorter(atMost, s.longestSleep());
        if (s.iLead()) {
            sleep = shorter(
                    sleep,
                    s.now()
                            .until(next.leader().lastKept().orElse(now)
                                    + s.longestSleep().toNanos()));
        }
        if (s.node().mayBeWritable() && s.writeRight().exists()) {
            sleep = shorter(sleep, s.writeRight().leftAt(now));
        }
        sleep = whileStandbysCatchUp(s, next, sleep);
        Duration least = action instanceof Action.Wait ? SHORTEST_WAIT : Duration.ZERO;
        return sleep.compareTo(least) < 0 ? least : sleep;
    }

    /** No event tells that a standby has connected or caught up. So after each step the loop looks soon, and then less and less often. */
    private static Duration whileStandbysCatchUp(Situation s, Memory next, Duration sleep) {
        Duration most = s.postgres().sync().clientsHeld() ? shorter(sleep, WHILE_CLIENTS_WAIT) : sleep;
        return next.sync()
                .primarySince()
                .map(at -> next.sync().changedNanos())
                .or(next.standby()::copyRunsSince)
                .map(at -> shorter(most, s.now().since(at).dividedBy(2).plus(SHORTEST_WAIT)))
                .orElse(sleep);
    }

    private static Duration shorter(Duration a, Duration b) {
        return a.compareTo(b) <= 0 ? a : b;
    }
}
