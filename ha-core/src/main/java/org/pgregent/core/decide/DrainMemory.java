package org.pgregent.core.decide;

import java.time.Duration;
import java.util.Optional;
import org.pgregent.core.model.ClientsView.Session;
import org.pgregent.core.model.DrainKey;
import org.pgregent.core.model.GenerationKey;
import org.pgregent.core.model.MemberView;
import org.pgregent.core.model.Versioned;
import org.pgregent.core.stop.Phase;

/**
 * The state of a drain. Every agent decides for itself how long it holds clients, so that a pause ends even if the
 * leader's agent has died.
 *
 * @param startedNanos when this node, as the leader, began the drain for an operation that is still in progress
 * @param sessionsCooperated whether the last successful listing of the sessions in that operation contained a
 *     cooperating one
 */
public record DrainMemory(Optional<Long> startedNanos, boolean sessionsCooperated, Optional<Seen> seen)
        implements Memory.Part {

    public static final DrainMemory NONE = new DrainMemory(Optional.empty(), false, Optional.empty());

    /** The time after the drain timeout within which the leader must have begun to stop PostgreSQL. */
    private static final Duration STOP_GRACE = Duration.ofSeconds(3);

    /** The time after the drain timeout for which clients wait for a primary. */
    public static final Duration HOLD_MAX = Duration.ofSeconds(30);

    /**
     * The /regent_drain key, with the time when this node first saw it. Once false, {@code holds} stays false.
     *
     * @param stopped whether the key's leader has been seen to stop PostgreSQL. It may be running again and still
     *     refuse clients, as in strict mode
     */
    public record Seen(String version, long sinceNanos, Duration extension, boolean stopped, boolean holds) {}

    DrainMemory updated(Situation s) {
        boolean inProgress = s.node().shutdownRequested()
                || s.memory().restart().underWay().isPresent()
                || s.plannedStop().filter(p -> !p.phase().isBefore(Phase.DRAIN)).isPresent();
        boolean cooperated = s.node()
                .clients()
                .sessions()
                .map(sessions -> sessions.stream().anyMatch(Session::cooperates))
                .orElse(sessionsCooperated && (inProgress || s.plannedStop().isPresent()));
        return new DrainMemory(
                startedNanos.filter(at -> inProgress),
                cooperated,
                s.cluster().drain().map(key -> see(s, key)));
    }

    private Seen see(Situation s, Versioned<DrainKey> key) {
        Seen known = seen.filter(last -> last.version().equals(key.version()))
                .orElseGet(() -> new Seen(key.version(), s.cluster().readNanos(), Duration.ZERO, false, true));
        boolean stopped = known.stopped()
                || s.cluster().members().stream()
                        .noneMatch(m ->
                                m.name().value().equals(key.value().leader()) && m.isRunning() && m.reportsPrimary());
        GenerationKey change = s.cluster().change();
        // During a restore or an upgrade, clients may be held longer, by the downtime that the request allows. The
        // extension is kept afterwards, because the start after an abort can also be slow.
        boolean replacesData = change.isUnderWay() && change.stage() != GenerationKey.Stage.PREPARING;
        Duration extension = replacesData ? change.request().pause() : known.extension();
        Duration limit =
                key.value().timeout().plus(stopped ? HOLD_MAX : STOP_GRACE).plus(extension);
        // Patroni does not delete the key, and without the DCS this node would not learn that it was deleted.
        boolean endIsVisible = s.cluster().reachable()
                && s.cluster().leaderMember().map(MemberView::runsPgregent).orElse(true);
        // An agent that has just started cannot tell the key's age, and the others may have ended the pause long ago.
        boolean tooLate = seen.isEmpty()
                && stopped
                && s.memory().dcs().seenNanos() == s.memory().startedNanos();
        return new Seen(
                known.version(),
                known.sinceNanos(),
                extension,
                stopped,
                known.holds()
                        && endIsVisible
                        && !tooLate
                        && s.now().since(known.sinceNanos()).compareTo(limit) < 0);
    }

    /** Returns the version of the /regent_drain key while this node holds clients for it. */
    public Optional<String> held() {
        return seen.filter(Seen::holds).map(Seen::version);
    }

    public DrainMemory startedAt(long nanos) {
        return new DrainMemory(startedNanos.or(() -> Optional.of(nanos)), sessionsCooperated, seen);
    }
}
