package org.pgregent.core.agent;

import java.time.Duration;
import java.util.Collections;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.Supplier;
import org.pgregent.core.decide.Action;
import org.pgregent.core.decide.FailsafeMemory;
import org.pgregent.core.model.FailsafeView;
import org.pgregent.core.model.PeerAnswers;
import org.pgregent.core.model.WriteRight;
import org.pgregent.core.port.Clock;
import org.pgregent.core.port.Failsafe;

/**
 * Sends a primary's {@code POST /failsafe} requests to all members in the background, and keeps the HA cycles short
 * enough to leave time for these requests. Used only by the HA loop thread.
 */
final class FailsafeKeeper {

    /** The minimum timeout of a failsafe request. It allows for the member's disk write before it answers. */
    private static final Duration SHORTEST_TIMEOUT = Duration.ofSeconds(2);

    private static final Duration MIN_SHARE = Duration.ofMillis(20);
    private static final Duration POSTGRES_QUERY_TIMEOUT = Duration.ofSeconds(1);

    private final Supplier<LocalNode> local;
    private final Failsafe port;
    private final Clock clock;
    private final Runnable waker;
    private final FailsafeResponder responder;
    private final AtomicReference<FailsafeView.Round> lastRound = new AtomicReference<>();
    private FailsafeMemory memory = FailsafeMemory.NONE;
    private boolean dcsUnreachable;

    FailsafeKeeper(Supplier<LocalNode> local, Failsafe port, Clock clock, Runnable waker) {
        this.local = local;
        this.port = port;
        this.clock = clock;
        this.waker = waker;
        this.responder = new FailsafeResponder(port, clock);
    }

    FailsafeResponder responder() {
        return responder;
    }

    FailsafeView view(PeerAnswers peers) {
        responder.releaseDemotedPrimaries(peers);
        return new FailsafeView(Optional.ofNullable(lastRound.get()), responder.activeAcceptances());
    }

    void decided(StatusBoard.Cycle cycle) {
        memory = cycle.decision().memory().fencing().failsafe();
        dcsUnreachable = !cycle.cluster().reachable();
        responder.updateState(
                cycle.cluster(),
                cycle.node(),
                cycle.settings(),
                cycle.decision().memory().leader().lease().isPresent());
    }

    /** Returns the permission to accept writes that failsafe mode gave this primary, as of the last HA cycle. */
    WriteRight right() {
        return memory.right();
    }

    void startRound(Action.SendFailsafeRequests action, Duration memberTimeout) {
        Duration timeout = memberTimeout.compareTo(SHORTEST_TIMEOUT) > 0 ? memberTimeout : SHORTEST_TIMEOUT;
        LocalNode me = local.get();
        Failsafe.Call call = new Failsafe.Call(me.name(), me.connUrl(), me.apiUrl(), action.slots());
        port.sendToMembers(action.members(), call, timeout, accepted -> {
            FailsafeView.Round round = new FailsafeView.Round(action.beganNanos(), accepted);
            // Keep the result of the newest POST /failsafe broadcast, even if an older one finishes after it.
            lastRound.updateAndGet(
                    other -> other != null && other.beganNanos() - round.beganNanos() > 0 ? other : round);
            waker.run();
        });
    }

    /**
     * Returns the time limit of an HA cycle on a primary that can use failsafe mode. Normally it is half the time until
     * PostgreSQL must stop, which leaves the other half for {@code POST /failsafe} if the DCS times out. If the DCS is
     * slow but reachable, the limit is longer, so that a lease renewal can succeed. If the DCS is down and the members
     * have answered {@code POST /failsafe}, it is zero, so that their answers are evaluated at once.
     */
    Optional<Duration> cycleTimeLimit(Duration limit, boolean slowDcs) {
        FailsafeView.Round round = lastRound.get();
        boolean responsesReady = round != null
                && memory.isIn(FailsafeMemory.Phase.ASKING)
                && memory.outage().orElseThrow().roundStartNanos() == round.beganNanos();
        Duration requestTime = Collections.min(List.of(SHORTEST_TIMEOUT, left().dividedBy(4)));
        // If a member did not accept POST /failsafe (say, failsafe_mode was just switched off), this primary may depend
        // on a lease renewal, so a slow DCS gets the longer time limit even during an outage.
        boolean notAccepted = memory.outage()
                .filter(o -> !o.missing().isEmpty() && !o.right().exists())
                .isPresent();
        Duration slowDcsLimit = slowDcs && (!dcsUnreachable || notAccepted) ? left().minus(requestTime) : Duration.ZERO;
        return responsesReady && dcsUnreachable
                ? Optional.of(Duration.ZERO)
                : share(2, limit).map(half -> half.compareTo(slowDcsLimit) < 0 ? slowDcsLimit : half);
    }

    /** Returns the PostgreSQL query timeout. Failsafe mode needs the result even if the HA cycle has no time left. */
    Duration timeForPostgres(Duration leftInCycle) {
        Optional<Duration> own = responder.activeAcceptances().isEmpty()
                ? share(2, POSTGRES_QUERY_TIMEOUT)
                : Optional.of(POSTGRES_QUERY_TIMEOUT);
        return own.filter(time -> time.compareTo(leftInCycle) > 0).orElse(leftInCycle);
    }

    /** Shortens the sleep so that a primary can still send POST /failsafe requests before it has to stop. */
    Duration sleep(Duration wanted) {
        return share(memory.outage().isPresent() ? 4 : 2, wanted).orElse(wanted);
    }

    private Duration left() {
        return memory.leaderLease().writeRight().or(right()).leftAt(clock.monotonicNanos());
    }

    private Optional<Duration> share(int parts, Duration limit) {
        if (!memory.key().settled() && !right().exists()) {
            return Optional.empty();
        }
        Duration left = left();
        Duration part = left.dividedBy(parts).plus(MIN_SHARE);
        return left.isZero() && !right().exists()
                ? Optional.empty()
                : Optional.of(part.compareTo(limit) < 0 ? part : limit);
    }
}
