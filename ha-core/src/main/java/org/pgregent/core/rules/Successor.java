package org.pgregent.core.rules;

import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.function.Supplier;
import org.pgregent.core.decide.Action;
import org.pgregent.core.decide.Decision;
import org.pgregent.core.decide.Situation;
import org.pgregent.core.model.FailoverRequest;
import org.pgregent.core.model.MemberView;
import org.pgregent.core.model.NodeName;
import org.pgregent.core.model.PeerAnswers.PeerAnswer;
import org.pgregent.core.model.PostgresView.Control;
import org.pgregent.core.model.TaskKind;
import org.pgregent.core.model.Versioned;
import org.pgregent.core.race.Candidate;
import org.pgregent.core.race.Eligibility;
import org.pgregent.core.race.Objection;
import org.pgregent.core.race.PromotionCheck;
import org.pgregent.core.race.Verdict;
import org.pgregent.core.stop.Phase;
import org.pgregent.core.stop.PlannedStop;

/** Finds the members that could take over in a switchover or agent shutdown, and those that have all WAL. */
final class Successor {

    /** How long a stopped leader waits for a member to confirm that it has all WAL. No client can write meanwhile. */
    static final Duration CONFIRM_TIMEOUT = Duration.ofSeconds(5);

    /** The time a standby needs to reconnect; it retries after wal_retrieve_retry_interval, 5 s by default. */
    static final Duration RECONNECT_TIME = Duration.ofSeconds(7);

    private static final Duration QUERY_INTERVAL = Duration.ofMillis(100);

    private Successor() {}

    /** Returns the members that may take over. They must be in the /sync key, unless named in a manual failover. */
    static List<NodeName> candidates(Situation s, FailoverRequest request) {
        return s.cluster().members().stream()
                .filter(m -> !m.name().equals(s.me())
                        && m.apiUrl().isPresent()
                        && !m.tags().noFailover())
                .filter(m -> !request.isSwitchover() || !m.tags().inMaintenance())
                .map(MemberView::name)
                .filter(name -> request.candidate().isEmpty() || request.names(name))
                .filter(name -> s.syncAdmits(name) || (request.names(name) && !request.isSwitchover()))
                .toList();
    }

    /** Queries the members, and returns the {@code stepDown} decision only if one of them can become the leader. */
    static Optional<Decision> ifSuccessorExists(Situation s, Supplier<Optional<Decision>> stepDown) {
        Verdict verdict = PromotionCheck.forSuccessor(s);
        if (verdict instanceof Verdict.QueryMembers query) {
            return s.then(
                    new Action.ProbeMembers(query.members()),
                    "checking whether another member can take over: querying " + query.members());
        } else if (verdict instanceof Verdict.Wait wait) {
            return s.waitBecause("checking whether another member can take over: " + wait.reason(), wait.atMost());
        }
        return verdict instanceof Verdict.Lost ? stepDown.get() : Optional.empty();
    }

    static boolean haveAnswered(Situation s, List<NodeName> candidates) {
        return s.node().peers().answers().stream()
                .map(PeerAnswer::name)
                .toList()
                .containsAll(candidates);
    }

    static PeerAnswer answer(Situation s, NodeName name) {
        return s.node().peers().answers().stream()
                .filter(a -> a.name().equals(name))
                .findFirst()
                .orElse(PeerAnswer.unreachable(name));
    }

    static boolean wereJustQueried(Situation s) {
        return s.isRecent(s.node().peers().queriedNanos(), QUERY_INTERVAL);
    }

    static Optional<String> checkCandidate(Situation s, PeerAnswer peer) {
        Candidate candidate = Candidate.of(peer);
        Optional<Objection> unavailable = Eligibility.checkAvailability(candidate);
        if (unavailable.isPresent()) {
            return Optional.of(
                    "member %s is %s".formatted(peer.name(), unavailable.get().memberPhrase()));
        }
        if (peer.writable()) {
            return Optional.of("member %s is a primary itself".formatted(peer.name()));
        }
        if (!peer.timeline().equals(s.postgres().wal().timeline().or(peer::timeline))) {
            return Optional.of("member %s is on timeline %s"
                    .formatted(
                            peer.name(), peer.timeline().map(Object::toString).orElse("unknown")));
        }
        boolean ahead = peer.position()
                .flatMap(p -> s.postgres().wal().written().map(p::isAfter))
                .orElse(false);
        if (ahead) {
            return Optional.of("member %s has WAL that this primary never wrote".formatted(peer.name()));
        }
        return Eligibility.checkLag(candidate, s.cluster(), s.settings())
                .map(lag -> "Member %s exceeds maximum replication lag: it is %s"
                        .formatted(peer.name(), lag.memberPhrase()));
    }

    /**
     * Returns whether the member is streaming according to pg_stat_replication. True is assumed if the agent cannot
     * query that view, and for a cascading standby, which does not appear there.
     */
    static boolean streams(Situation s, NodeName name) {
        return s.postgres().rejectsAgent()
                || s.postgres().replicas().stream()
                        .anyMatch(r -> r.applicationName().equals(name.value())
                                && r.state().equals("streaming"))
                || s.cluster()
                        .member(name)
                        .flatMap(m -> m.tags().replicateFrom())
                        .isPresent();
    }

    /**
     * Returns pg_control once it shows the requested clean shutdown, after which no more WAL is written. A server that
     * is starting still shows its previous shutdown, so only the stop of a running primary need not have finished.
     */
    static Optional<Control> cleanShutdown(Situation s) {
        boolean stopsPrimary = s.isInPhase(Phase.STOP) || s.isInPhase(Phase.CONFIRM);
        if (s.node().isRunning(TaskKind.STOP) && !stopsPrimary) {
            return Optional.empty();
        }
        return s.postgres().control().filter(c -> c.state().equals("shut down")).filter(c -> s.plannedStop()
                .flatMap(PlannedStop::position)
                .map(before -> !before.isAfter(c.checkpoint()))
                .orElse(true));
    }

    /**
     * Releases the leader key after PostgreSQL was killed because of primary_stop_timeout. Its last WAL is not needed,
     * because the /sync key lists the standbys that have all acknowledged commits.
     */
    static Optional<Decision> afterStopTimeout(Situation s) {
        boolean covered = s.settings().sync().stopTimeout().isPresent()
                && s.sync().filter(sync -> sync.voters().size() > sync.quorum()).isPresent();
        return covered
                ? s.releaseKey("PostgreSQL did not shut down within primary_stop_timeout:"
                        + " releasing the leader key, so that a synchronous standby can take over")
                : Optional.empty();
    }

    /**
     * Returns a candidate that has all WAL and is still running. A response can be seconds old if the query had to wait
     * for another member, so the member key is checked too.
     */
    static Optional<NodeName> firstWithAllWal(Situation s, List<NodeName> candidates, Control control) {
        return candidates.stream()
                .filter(name ->
                        s.cluster().member(name).filter(MemberView::isRunning).isPresent())
                .map(name -> answer(s, name))
                .filter(a -> hasAllWal(a, control))
                .map(PeerAnswer::name)
                .findFirst();
    }

    /**
     * Returns whether the peer has received the old primary's last WAL record, the shutdown checkpoint. Its position is
     * then just past that record's start. A peer that is much further ahead must be on another timeline.
     */
    private static boolean hasAllWal(PeerAnswer peer, Control control) {
        return Eligibility.checkAvailability(Candidate.of(peer)).isEmpty()
                && !peer.writable()
                && peer.timeline().equals(Optional.of(control.timeline()))
                && peer.position()
                        .map(p -> p.isAfter(control.checkpoint())
                                && control.checkpoint().behind(p) <= Control.CHECKPOINT_BYTES_MAX)
                        .orElse(false);
    }

    static Optional<String> statusVersion(Situation s) {
        return s.cluster().status().map(Versioned::version);
    }
}
