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
 * A node that could lead, as far as it is known: by what it sees of itself, by its answer, or by its record in the store.
 *
 * @param answers its agent answers and tells a position; a record in the store counts as an answer
 * @param guarded a guard can stop its PostgreSQL
 * @param freshCopy its data was copied anew and has not caught up; only the node itself knows that
 */
public record Candidate(
        NodeName name,
        boolean answers,
        boolean guarded,
        boolean freshCopy,
        Tags tags,
        Optional<Timeline> timeline,
        Optional<Lsn> position) {

    public static Candidate of(NodeView node) {
        return new Candidate(
                node.name(),
                true,
                node.guard().allowsLeading(),
                node.postgres().sync().freshCopy(),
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
