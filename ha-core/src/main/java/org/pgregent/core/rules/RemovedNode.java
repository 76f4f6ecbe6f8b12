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
     * Keeps PostgreSQL stopped on a removed node. There it always returns a decision, so that no other rule starts,
     * rewinds or replaces the data. The node does not release the leader key in the old quorum, because another node
     * that does not know of the recovery could take it.
     */
    static Optional<Decision> stayStopped(Situation s) {
        Optional<RecoveryNotice> notice = s.node().membership().recovery().removedBy();
        if (notice.isEmpty()) {
            return Optional.empty();
        }
        String why = "'regent recover' on %s has continued the cluster without this node"
                .formatted(notice.get().survivor());
        // A planned stop that is under way does not suffice, because it may wait for a script while clients still
        // write. It is replaced with an immediate shutdown.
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
     * After the agent has started, keeps this node from becoming the primary until the known members have said whether
     * it was removed, or have timed out. The leader key is no proof, because lost machines that return together form
     * their old quorum again.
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
