package org.pgregent.core.rules;

import java.util.Optional;
import org.pgregent.core.decide.Action;
import org.pgregent.core.decide.Decision;
import org.pgregent.core.decide.Situation;
import org.pgregent.core.model.FailoverRequest;
import org.pgregent.core.model.NodeName;
import org.pgregent.core.model.TaskKind;
import org.pgregent.core.stop.Purpose;

/** The rules that only the leader of a standby cluster needs. Otherwise it is a standby that follows the source. */
final class StandbyLeader {

    private StandbyLeader() {}

    static Optional<Decision> demotePrimary(Situation s) {
        if (!s.iLead() || !s.node().mayBeWritable() || s.node().isRunning(TaskKind.STOP)) {
            return Optional.empty();
        }
        // A fast shutdown delivers the last WAL to the other site.
        Action.Task stop = new Action.StopPostgres(s.failures(TaskKind.STOP) >= Purpose.DEMOTION.stopAttempts());
        return StopSteps.advance(
                s,
                new StopSteps.Order(
                        Purpose.DEMOTION,
                        "demotion",
                        true,
                        s.memory(),
                        why -> Optional.empty(),
                        () -> s.attemptOrSkip(stop, "demoting to a standby cluster", s.abandoningStop())),
                Optional.empty());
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
