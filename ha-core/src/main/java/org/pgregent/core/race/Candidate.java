package org.pgregent.core.race;

import java.util.List;
import java.util.Optional;
import java.util.stream.Stream;
import org.pgregent.core.model.ClusterView;
import org.pgregent.core.model.Lsn;
import org.pgregent.core.model.MemberView;
import org.pgregent.core.model.NodeName;
import org.pgregent.core.model.NodeView;
import org.pgregent.core.model.PeerAnswers.PeerAnswer;
import org.pgregent.core.model.PostgresView;
import org.pgregent.core.model.PostgresView.HistoryLine;
import org.pgregent.core.model.Tags;
import org.pgregent.core.model.Timeline;
import org.pgregent.core.model.WalEnd;

/**
 * The state of a node that might become the leader.
 *
 * @param reachable its agent responds and reports a WAL position; always true if the state comes from the member key
 * @param guarded a guard can stop its PostgreSQL
 * @param obstacle another reason why its PostgreSQL cannot be promoted
 * @param catchingUp it was cloned and has not caught up with a leader yet; known only for the local node
 * @param reach the end of its WAL; empty if that may lie beyond the position that it reports
 * @param history the history of its timeline; known only for the local node
 */
public record Candidate(
        NodeName name,
        boolean reachable,
        boolean guarded,
        Optional<String> obstacle,
        boolean catchingUp,
        Tags tags,
        Optional<Timeline> timeline,
        Optional<Lsn> position,
        Optional<WalEnd> reach,
        List<HistoryLine> history) {

    public static Candidate of(NodeView node) {
        PostgresView.Wal wal = node.postgres().wal();
        return of(node, wal.timeline(), wal.position());
    }

    /** Returns the local node, as if it reported this position. */
    static Candidate of(NodeView node, Optional<Timeline> timeline, Optional<Lsn> position) {
        PostgresView pg = node.postgres();
        return new Candidate(
                node.name(),
                true,
                node.guard().allowsLeading(),
                pg.sync().obstacle(),
                pg.sync().newClone(),
                node.tags(),
                timeline,
                position,
                Stream.concat(WalEnd.of(timeline, position).stream(), pg.wal().disk().end().stream())
                        .reduce((one, other) -> other.isAheadOf(one) ? other : one),
                pg.history());
    }

    public static Candidate of(PeerAnswer answer) {
        return new Candidate(
                answer.name(),
                answer.reachable(),
                !answer.watchdogFailed(),
                answer.obstacle(),
                false,
                answer.tags(),
                answer.timeline(),
                answer.position(),
                answer.walEnd().filter(any -> !answer.abstains()),
                List.of());
    }

    /**
     * Builds a candidate from its member key. The position in that key may be outdated, so {@code reach} is left empty,
     * and the candidate is not refused for being below the floor.
     */
    public static Candidate of(MemberView member) {
        return new Candidate(
                member.name(),
                true,
                true,
                Optional.empty(),
                false,
                member.tags(),
                member.timeline(),
                member.position(),
                Optional.empty(),
                List.of());
    }

    Optional<WalEnd> walEnd() {
        return WalEnd.of(timeline, position);
    }

    /** Whether this node is known to lack some of the WAL up to the given end. */
    boolean lacks(WalEnd end, ClusterView cluster) {
        return reach.filter(own -> !own.contains(end, history.isEmpty() ? cluster.historyOf(end.timeline()) : history))
                .isPresent();
    }
}
