package org.pgregent.core.race;

import java.util.Optional;
import org.pgregent.core.model.Lsn;
import org.pgregent.core.model.MemberView;
import org.pgregent.core.model.NodeName;
import org.pgregent.core.model.NodeView;
import org.pgregent.core.model.PeerAnswers.PeerAnswer;
import org.pgregent.core.model.Tags;
import org.pgregent.core.model.Timeline;

/**
 * The state of a node that might become the leader.
 *
 * @param reachable its agent responds and reports a WAL position; always true if the state comes from the member key
 * @param guarded a guard can stop its PostgreSQL
 * @param catchingUp it was cloned and has not caught up with a leader yet; known only for the local node
 */
public record Candidate(
        NodeName name,
        boolean reachable,
        boolean guarded,
        boolean catchingUp,
        Tags tags,
        Optional<Timeline> timeline,
        Optional<Lsn> position) {

    public static Candidate of(NodeView node) {
        return new Candidate(
                node.name(),
                true,
                node.guard().allowsLeading(),
                node.postgres().sync().newClone(),
                node.tags(),
                node.postgres().wal().timeline(),
                node.postgres().wal().position());
    }

    public static Candidate of(PeerAnswer answer) {
        return new Candidate(
                answer.name(),
                answer.reachable(),
                !answer.watchdogFailed(),
                false,
                answer.tags(),
                answer.timeline(),
                answer.position());
    }

    public static Candidate of(MemberView member) {
        return new Candidate(member.name(), true, true, false, member.tags(), member.timeline(), member.position());
    }
}
