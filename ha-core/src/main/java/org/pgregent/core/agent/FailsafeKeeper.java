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
    private final FailsafeResponder acceptances;
    private final AtomicReference<FailsafeView.Round> lastRound = new AtomicReference<>();
    private FailsafeMemory memory = FailsafeMemory.NONE;
    private boolean dcsUnreachable;

    FailsafeKeeper(Supplier<LocalNode> local, Failsafe port, Clock clock, Runnable waker) {
        this.local = local;
        this.port = port;
        this.clock = clock;
        this.waker = waker;
        this.acceptances = new FailsafeResponder(port, clock);
    }

    FailsafeResponder acceptances() {
        return acceptances;
    }

    FailsafeView view(PeerAnswers peers) {
        acceptances.releaseDemotedPrimaries(peers);
        return new FailsafeView(Optional.ofNullable(lastRound.get()), acceptances.activeAcceptances());
    }

    void decided(StatusBoard.Cycle pass) {
        memory = pass.decision().memory().fencing().failsafe();
        dcsUnreachable = !pass.cluster().reachable();
        acceptances.updateState(
                pass.cluster(),
                pass.node(),
                pass.settings(),
                pass.decision().memory().leader().lease().isPresent());
    }

    /** Returns the permission to accept writes that failsafe mode gave this primary, as of the last HA cycle. */
    WriteRight right() {
        return memory.right();
    }

    void startRound(Action.AskFailsafe ask, Duration memberTimeout) {
        Duration timeout = memberTimeout.compareTo(SHORTEST_TIMEOUT) > 0 ? memberTimeout : SHORTEST_TIMEOUT;
        LocalNode me = local.get();
        Failsafe.Call call = new Failsafe.Call(me.name(), me.connUrl(), me.apiUrl(), ask.slots());
        port.sendToMembers(ask.members(), call, timeout, accepted -> {
            FailsafeView.Round round = new FailsafeView.Round(ask.beganNanos(), accepted);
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
    Optional<Duration> cycleTimeLimit(Duration most, boolean slowDcs) {
        FailsafeView.Round round = lastRound.get();
        boolean toCount = round != null
                && memory.isIn(FailsafeMemory.Phase.ASKING)
                && memory.outage().orElseThrow().roundStartNanos() == round.beganNanos();
        Duration forRound = Collections.min(List.of(SHORTEST_TIMEOUT, left().dividedBy(4)));
        // If a member did not accept POST /failsafe (say, failsafe_mode was just switched off), this primary may depend
        // on a lease renewal, so a slow DCS gets the longer time limit even during an outage.
        boolean notAccepted = memory.outage()
                .filter(o -> !o.missing().isEmpty() && !o.right().exists())
                .isPresent();
        Duration beforeARound = slowDcs && (!dcsUnreachable || notAccepted) ? left().minus(forRound) : Duration.ZERO;
        return toCount && dcsUnreachable
                ? Optional.of(Duration.ZERO)
                : share(2, most).map(half -> half.compareTo(beforeARound) < 0 ? beforeARound : half);
    }

    /** Returns the PostgreSQL query timeout; it is raised in failsafe mode, which needs the server's state. */
    Duration timeForPostgres(Duration leftOfPass) {
        Optional<Duration> own = acceptances.activeAcceptances().isEmpty()
                ? share(2, POSTGRES_QUERY_TIMEOUT)
                : Optional.of(POSTGRES_QUERY_TIMEOUT);
        return own.filter(time -> time.compareTo(leftOfPass) > 0).orElse(leftOfPass);
    }

    /** Shortens the sleep so that a primary can still send POST /failsafe requests before it has to stop. */
    Duration sleep(Duration wanted) {
        return share(memory.outage().isPresent() ? 4 : 2, wanted).orElse(wanted);
    }

    private Duration left() {
        return memory.leaderLease().writeRight().or(right()).leftAt(clock.monotonicNanos());
    }

    private Optional<Duration> share(int parts, Duration most) {
        if (!memory.key().settled() && !right().exists()) {
            return Optional.empty();
        }
        Duration left = left();
        Duration part = left.dividedBy(parts).plus(MIN_SHARE);
        return left.isZero() && !right().exists()
                ? Optional.empty()
                : Optional.of(part.compareTo(most) < 0 ? part : most);
    }
}
