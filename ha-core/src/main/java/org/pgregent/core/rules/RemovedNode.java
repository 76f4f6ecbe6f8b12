package org.pgregent.core.rules;

import java.util.Optional;
import org.pgregent.core.decide.Action;
import org.pgregent.core.decide.Decision;
import org.pgregent.core.decide.Situation;
import org.pgregent.core.model.RecoveryNotice;
import org.pgregent.core.model.TaskKind;

/** The rules for a lost machine that returns after {@code regent recover} has continued the cluster without it. */
final class RemovedNode {

    private RemovedNode() {}

    /**
     * Always decides on a removed node, so that no other rule starts, rewinds or replaces its data. A leader keeps the
     * key of the former quorum, because a release would invite a node that does not know of the recovery to take it.
     */
    static Optional<Decision> stayStopped(Situation s) {
        Optional<RecoveryNotice> notice = s.node().membership().recovery().removedBy();
        if (notice.isEmpty()) {
            return Optional.empty();
        }
        String why = "'regent recover' on %s has continued the cluster without this node"
                .formatted(notice.get().survivor());
        // A planned stop may wait for a script while clients write, so it is replaced.
        boolean stopSuffices = s.memory().fencing().mustStop() || !s.node().mayBeWritable();
        if (s.node().isRunning(TaskKind.STOP) && stopSuffices) {
            return s.waitBecause(why + ": PostgreSQL is stopping", RunningTask.SOON);
        }
        if (!s.postgres().isStopped() || s.busy()) {
            // A fast shutdown would write and archive more WAL of the abandoned history.
            return s.start(
                    new Action.StopPostgres(true),
                    why + ": stopping PostgreSQL" + s.lastFailure(TaskKind.STOP),
                    s.memory().with(s.memory().fencing().stopping(false)));
        }
        return Fencing.ensureGuard(s).or(() -> whileStopped(s, why, notice.get()));
    }

    private static Optional<Decision> whileStopped(Situation s, String why, RecoveryNotice notice) {
        if (s.node().guard().isArmed()) {
            return s.then(new Action.DisarmGuard(), why + ": disarming the guard");
        }
        if (!s.node().requests().isEmpty()) {
            return Restarts.reply(s, s.node().requests().get(0).id(), false, why, s.memory());
        }
        if (s.node().shutdownRequested()) {
            return s.then(
                    new Action.Exit(0, "PostgreSQL is stopped; the agent is exiting"),
                    "agent shutdown: PostgreSQL is stopped");
        }
        String stopped = why + ", so PostgreSQL stays stopped and keeps its data";
        String remedy = "To add this machine again, run 'sudo regent invite' on " + notice.survivor() + ".";
        return s.waitBecause(stopped).map(decision -> decision.withWarning(stopped + ". " + remedy));
    }

    /**
     * Lost machines that return together form their former quorum, in which one may still hold the leader key. So
     * after the start of the agent, nothing becomes a primary until the known members have answered or timed out.
     */
    static Optional<Decision> awaitCheck(Situation s) {
        boolean mayLead = s.iLead() || s.nobodyLeads();
        boolean mayBecomePrimary = mayLead && !s.node().mayBeWritable();
        if (s.node().membership().recovery().checked()
                || !mayBecomePrimary
                || s.node().shutdownRequested()) {
            return Optional.empty();
        }
        return s.waitBecause(
                "querying the known members whether the cluster was recovered without this node", RunningTask.SOON);
    }
}
