package org.pgregent.core.agent;

import java.time.Duration;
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

/** Runs a primary's failsafe rounds beside the loop, and keeps its passes short enough for them. Used by the agent's thread. */
final class FailsafeKeeper {

    /** A member writes its acceptance to disk before it answers. */
    private static final Duration SHORTEST_TIMEOUT = Duration.ofSeconds(2);

    private static final Duration LEAST = Duration.ofMillis(20);
    private static final Duration LOOK = Duration.ofSeconds(1);

    private final Supplier<LocalNode> local;
    private final Failsafe port;
    private final Clock clock;
    private final Runnable waker;
    private final Acceptances acceptances;
    private final AtomicReference<FailsafeView.Round> ended = new AtomicReference<>();
    private FailsafeMemory memory = FailsafeMemory.NONE;
    private boolean storeAway;

    FailsafeKeeper(Supplier<LocalNode> local, Failsafe port, Clock clock, Runnable waker) {
        this.local = local;
        this.port = port;
        this.clock = clock;
        this.waker = waker;
        this.acceptances = new Acceptances(port, clock);
    }

    Acceptances acceptances() {
        return acceptances;
    }

    FailsafeView view(PeerAnswers peers) {
        acceptances.heard(peers);
        return new FailsafeView(Optional.ofNullable(ended.get()), acceptances.binding());
    }

    void decided(StatusBoard.Pass pass) {
        memory = pass.decision().memory().fencing().failsafe();
        storeAway = !pass.cluster().reachable();
        acceptances.observed(
                pass.cluster(),
                pass.node(),
                pass.settings(),
                pass.decision().memory().leader().lease().isPresent());
    }

    /** As of the last decision. */
    WriteRight right() {
        return memory.right();
    }

    void ask(Action.AskFailsafe ask, Duration memberTimeout) {
        Duration timeout = memberTimeout.compareTo(SHORTEST_TIMEOUT) > 0 ? memberTimeout : SHORTEST_TIMEOUT;
        LocalNode me = local.get();
        Failsafe.Call call = new Failsafe.Call(me.name(), me.connUrl(), me.apiUrl(), ask.slots());
        port.ask(ask.members(), call, timeout, accepted -> {
            FailsafeView.Round round = new FailsafeView.Round(ask.beganNanos(), accepted);
            // A round of a former outage may end after a later one.
            ended.updateAndGet(other -> other != null && other.beganNanos() - round.beganNanos() > 0 ? other : round);
            waker.run();
        });
    }

    /**
     * Half of the time until PostgreSQL must stop, so that a round fits in after a pass that waited for the store in vain. The pass that
     * counts a round does not call a store that was just away. Empty unless this primary can use failsafe mode.
     *
     * @param slowDcs a DCS that answers slowly gets all the time that a round does not need, or no renewal would succeed
     */
    Optional<Duration> timeForPass(Duration most, boolean slowDcs) {
        FailsafeView.Round round = ended.get();
        boolean toCount = round != null
                && memory.isIn(FailsafeMemory.Phase.ASKING)
                && memory.outage().orElseThrow().askedNanos() == round.beganNanos();
        Duration beforeARound = slowDcs && !storeAway ? left().minus(SHORTEST_TIMEOUT) : Duration.ZERO;
        return toCount && storeAway
                ? Optional.of(Duration.ZERO)
                : share(2, most).map(half -> half.compareTo(beforeARound) < 0 ? beforeARound : half);
    }

    /** Only a primary that answers begins a round, so PostgreSQL is asked even if the store has used up the pass. */
    Duration timeForPostgres(Duration leftOfPass) {
        Optional<Duration> own = acceptances.binding().isEmpty() ? share(2, LOOK) : Optional.of(LOOK);
        return own.filter(time -> time.compareTo(leftOfPass) > 0).orElse(leftOfPass);
    }

    /** By the clock now: the action and the write of the member key may have taken long since the decision. */
    Duration sleep(Duration wanted) {
        return share(memory.outage().isPresent() ? 4 : 2, wanted).orElse(wanted);
    }

    private Duration left() {
        return memory.ledOn().writeRight().or(right()).leftAt(clock.monotonicNanos());
    }

    private Optional<Duration> share(int parts, Duration most) {
        if (!memory.key().settled() && !right().exists()) {
            return Optional.empty();
        }
        Duration left = left();
        Duration part = left.dividedBy(parts).plus(LEAST);
        return left.isZero() && !right().exists()
                ? Optional.empty()
                : Optional.of(part.compareTo(most) < 0 ? part : most);
    }
}
