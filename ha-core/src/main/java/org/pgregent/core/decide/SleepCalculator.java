package org.pgregent.core.decide;

import java.time.Duration;
import org.pgregent.core.model.TaskKind;

final class SleepCalculator {

    /** The minimum sleep after an HA cycle without an action, to prevent a busy loop. */
    private static final Duration SHORTEST_WAIT = Duration.ofMillis(20);

    private static final Duration WHILE_CLIENTS_WAIT = Duration.ofMillis(500);

    private static final Duration AFTER_QUERY = Duration.ofMillis(100);

    private SleepCalculator() {}

    /** Limits the sleep so that the agent wakes in time to renew its lease or to stop PostgreSQL. */
    static Duration sleep(Situation s, Action action, Memory next, Duration atMost) {
        long now = s.now().monotonicNanos();
        // The members' answers wake the HA loop. A cycle before they have arrived would only delay their evaluation.
        Duration sleep = shorter(action instanceof Action.ProbeMembers ? AFTER_QUERY : atMost, s.longestSleep());
        if (s.iLead() && !next.leader().letsLeaseExpire()) {
            long renewed = s.lease().error().isPresent()
                    ? next.leader().lastRenewal().orElse(now)
                    : s.lease().renewedNanos().orElseThrow();
            sleep = shorter(sleep, s.now().until(renewed + s.longestSleep().toNanos()));
        }
        // The loop normally wakes when the primary's right to write expires. In maintenance mode, or if a stop hangs,
        // the primary can still be running after that time, which then no longer shortens the sleep.
        boolean outlived = (s.paused() || s.node().isRunning(TaskKind.STOP))
                && s.writeRight().isOverAt(now);
        if (s.node().mayBeWritable() && s.writeRight().exists() && !outlived) {
            sleep = shorter(sleep, s.writeRight().leftAt(now));
        }
        sleep = whileStandbysCatchUp(s, next, sleep);
        Duration minimum = action instanceof Action.Wait ? SHORTEST_WAIT : Duration.ZERO;
        return sleep.compareTo(minimum) < 0 ? minimum : sleep;
    }

    /** Shortens the sleep to poll for standbys that connect or catch up. Polling slows down over time. */
    private static Duration whileStandbysCatchUp(Situation s, Memory next, Duration sleep) {
        Duration limit =
                s.postgres().sync().clientsHeld() || next.drain().held().isPresent()
                        ? shorter(sleep, WHILE_CLIENTS_WAIT)
                        : sleep;
        return next.sync()
                .primarySince()
                .map(at -> next.sync().changedNanos())
                .or(next.standby()::cloneRunsSince)
                .map(at -> shorter(limit, s.now().since(at).dividedBy(2).plus(SHORTEST_WAIT)))
                .orElse(sleep);
    }

    private static Duration shorter(Duration a, Duration b) {
        return a.compareTo(b) <= 0 ? a : b;
    }
}
