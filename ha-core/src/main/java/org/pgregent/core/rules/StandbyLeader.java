package org.pgregent.core.rules;

import java.util.Optional;
import org.pgregent.core.decide.Action;
import org.pgregent.core.decide.Decision;
import org.pgregent.core.decide.Situation;
import org.pgregent.core.decide.TaskMemory;
import org.pgregent.core.model.FailoverRequest;
import org.pgregent.core.model.NodeName;
import org.pgregent.core.model.TaskKind;

/** The rules that only the leader of a standby cluster needs. Otherwise it is a standby that follows the source. */
final class StandbyLeader {

    /** The number of one-minute attempts at a fast shutdown, which delivers the last WAL to the other site. */
    private static final int FAST_STOPS_MAX = 10;

    private StandbyLeader() {}

    static Optional<Decision> demotePrimary(Situation s) {
        if (!s.iLead() || !s.node().mayBeWritable() || s.node().isRunning(TaskKind.STOP)) {
            return Optional.empty();
        }
        return s.attemptOrSkip(new Action.StopPostgres(s.failures(TaskKind.STOP) >= FAST_STOPS_MAX), "demoting to a standby cluster",
                        s.memory().with(s.memory().handover().cancelled()));
    }

    /**
     * Hands the leader key to a candidate. PostgreSQL keeps running, because the next leader gets any WAL that it lacks
     * from the source. The candidate's position is published, so that it is not required to have more.
     */
    static Optional<Decision> handOver(Situation s, FailoverRequest request, NodeName candidate) {
        return s.releaseKey(
                Successor.answer(s, candidate).position(), request.description() + ": demoting myself", s.memory());
    }
}
