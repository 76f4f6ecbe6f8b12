package org.pgregent.core.rules;

import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.function.Supplier;
import org.pgregent.core.decide.Action;
import org.pgregent.core.decide.Decision;
import org.pgregent.core.decide.HandoverMemory;
import org.pgregent.core.decide.Situation;
import org.pgregent.core.model.FailoverRequest;
import org.pgregent.core.model.MemberView;
import org.pgregent.core.model.NodeName;
import org.pgregent.core.model.PeerAnswers.PeerAnswer;
import org.pgregent.core.model.PostgresView.Control;
import org.pgregent.core.model.Versioned;
import org.pgregent.core.race.Candidate;
import org.pgregent.core.race.Eligibility;
import org.pgregent.core.race.Objection;
import org.pgregent.core.race.Race;
import org.pgregent.core.race.Verdict;

/** Which members could take over from this leader, and which have all its WAL. For a switchover and for a clean end. */
final class Successor {

    /**
     * For how long a stopped leader waits for a member that has all WAL. Standbys receive the last record within moments, and no
     * client can write meanwhile.
     */
    static final Duration PATIENCE = Duration.ofSeconds(5);

    /**
     * A standby whose WAL receiver has lost its primary tries again after wal_retrieve_retry_interval, 5 s. A primary that stops before
     * that has no standby to send its last WAL to.
     */
    static final Duration RECEIVER_RETRIES = Duration.ofSeconds(7);

    /** Members are asked no more often than this. */
    private static final Duration ASK_AGAIN = Duration.ofMillis(100);

    /** The record of a shutdown checkpoint takes about 120 bytes, and the heads of pages and segments a little more. */
    private static final long LAST_RECORD_MAX = 192;

    private Successor() {}

    /** Members that may lead: the one named, or all others. Only a failover by hand goes to a node outside of the key sync. */
    static List<NodeName> candidates(Situation s, FailoverRequest request) {
        return s.cluster().members().stream()
                .filter(m -> !m.name().equals(s.me())
                        && m.apiUrl().isPresent()
                        && !m.tags().noFailover())
                .map(MemberView::name)
                .filter(name -> request.candidate().isEmpty() || request.names(name))
                .filter(name -> s.syncAdmits(name) || request.names(name) && !request.isSwitchover())
                .toList();
    }

    /** Steps down only if another member can lead, and queries the members first. Empty if none can. */
    static Optional<Decision> ifOneCanLead(Situation s, Supplier<Optional<Decision>> stepDown) {
        Verdict verdict = Race.successor(s);
        if (verdict instanceof Verdict.Ask ask) {
            return s.then(
                    new Action.AskPeers(ask.members()),
                    "checking whether another member can lead: asking " + ask.members());
        } else if (verdict instanceof Verdict.Wait wait) {
            return s.waitBecause("checking whether another member can lead: " + wait.reason(), wait.atMost());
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

    static boolean wereJustAsked(Situation s) {
        return s.node()
                .peers()
                .askedNanos()
                .map(t -> s.now().since(t).compareTo(ASK_AGAIN) < 0)
                .orElse(false);
    }

    /** Why this member could not take over now, if it could not. */
    static Optional<String> unfit(Situation s, PeerAnswer peer) {
        Candidate candidate = Candidate.of(peer);
        Optional<Objection> unavailable = Eligibility.unavailable(candidate);
        if (unavailable.isPresent()) {
            return Optional.of(
                    "member %s is %s".formatted(peer.name(), unavailable.get().ofMember()));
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
        return Eligibility.lagging(candidate, s.cluster(), s.settings())
                .map(lag ->
                        "Member %s exceeds maximum replication lag: it is %s".formatted(peer.name(), lag.ofMember()));
    }

    /** By pg_stat_replication, if the agent can read that. One that streams from another replica is not in there. */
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

    /** How far this primary is with going down, from here on. */
    static HandoverMemory.Progress phase(Situation s, HandoverMemory.Phase phase, Optional<String> request) {
        Optional<HandoverMemory.Progress> before = s.memory().handover().progress();
        return new HandoverMemory.Progress(
                before.map(HandoverMemory.Progress::version).or(() -> request).orElse(""),
                phase,
                s.now().monotonicNanos(),
                s.postgres().wal().written().or(() -> before.flatMap(HandoverMemory.Progress::position)));
    }

    /**
     * What pg_control says, once it tells of the end that was asked for. From then on nothing is written any more, though the
     * postmaster may yet be busy sending and archiving.
     */
    static Optional<Control> end(Situation s, Optional<HandoverMemory.Progress> stop) {
        return s.postgres().control().filter(c -> c.state().equals("shut down")).filter(c -> stop.flatMap(
                        HandoverMemory.Progress::position)
                .map(before -> !before.isAfter(c.checkpoint()))
                .orElse(true));
    }

    /** PostgreSQL was ended by primary_stop_timeout. Its last WAL is not needed: the key sync tells who has all acknowledged commits. */
    static Optional<Decision> afterStopTimeout(Situation s) {
        boolean covered = s.settings().sync().stopTimeout().isPresent()
                && s.sync().filter(sync -> sync.voters().size() > sync.quorum()).isPresent();
        return covered
                ? s.then(
                        new Action.ReleaseLeadership(Optional.empty()),
                        "PostgreSQL did not end cleanly within primary_stop_timeout: releasing the leader key for a synchronous standby")
                : Optional.empty();
    }

    /** The first of them that has all WAL. */
    static Optional<NodeName> whole(Situation s, List<NodeName> candidates, Control end) {
        return candidates.stream()
                .map(name -> answer(s, name))
                .filter(a -> hasAll(a, end))
                .map(PeerAnswer::name)
                .findFirst();
    }

    /**
     * The position of the shutdown checkpoint is where its record begins. A member has the record if it has more than that. If it
     * has much more, it is on another timeline, for this is the last record.
     */
    private static boolean hasAll(PeerAnswer peer, Control end) {
        return Eligibility.unavailable(Candidate.of(peer)).isEmpty()
                && !peer.writable()
                && peer.timeline().equals(Optional.of(end.timeline()))
                && peer.position()
                        .map(p ->
                                p.isAfter(end.checkpoint()) && end.checkpoint().behind(p) <= LAST_RECORD_MAX)
                        .orElse(false);
    }

    static Optional<String> statusVersion(Situation s) {
        return s.cluster().status().map(Versioned::version);
    }
}
