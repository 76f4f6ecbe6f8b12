package org.pgregent.core.rules;

import java.util.Optional;
import org.pgregent.core.decide.Action;
import org.pgregent.core.decide.Decision;
import org.pgregent.core.decide.Situation;
import org.pgregent.core.generation.GenerationPlanner;
import org.pgregent.core.model.MemberView;
import org.pgregent.core.model.NodeRequest;
import org.pgregent.core.model.NodeRequest.Submitted;
import org.pgregent.core.model.TaskKind;
import org.pgregent.core.model.Upstream;

/**
 * Implements {@code regentctl reinit}, allowed only if there is a server to clone and this node cannot accept writes.
 */
final class Reinitialization {

    private static final String NO_LEADER = "Cluster has no leader, can not reinitialize";

    private Reinitialization() {}

    static Optional<Decision> handleRequest(Situation s) {
        for (Submitted submitted : s.node().requests()) {
            if (submitted.request() instanceof NodeRequest.Reinitialize request) {
                return handleRequest(s, submitted.id(), request);
            }
        }
        return Optional.empty();
    }

    private static Optional<Decision> handleRequest(Situation s, long id, NodeRequest.Reinitialize request) {
        Optional<String> refusal = refusal(s, request);
        if (refusal.isPresent()) {
            return Restarts.reply(s, id, false, refusal.get(), s.memory());
        }
        Upstream source = clonesSource(s)
                ? s.source().orElseThrow()
                : (request.fromLeader() ? Optional.<MemberView>empty() : Bootstrap.chooseCloneSource(s))
                        .or(s::leaderMember)
                        .flatMap(MemberView::asUpstream)
                        .orElseThrow();
        return s.start(
                new Action.Reinitialize(source, request.fromLeader(), id),
                "reinitializing on request: replacing the data directory with a clone of '%s'"
                        .formatted(source.name()));
    }

    /** A standby leader that has diverged from the source has no member to clone, and is of no use as it is. */
    private static boolean clonesSource(Situation s) {
        return s.cluster().reachable() && s.followsSource() && Following.hasDiverged(s);
    }

    private static Optional<String> refusal(Situation s, NodeRequest.Reinitialize request) {
        if (s.node().shutdownRequested()) {
            return Optional.of("this agent is shutting down");
        }
        if (new GenerationPlanner(s).ownsDataDirectory()) {
            return Optional.of("a restore or an upgrade needs this data directory; see 'regentctl health'");
        }
        if (s.cluster().reachable() && !s.nobodyLeads() && !s.anotherLeads() && !clonesSource(s)) {
            return Optional.of("I am the leader, can not reinitialize");
        }
        // Require a running leader, because otherwise the local data may be the only copy.
        boolean clonesMember = s.cluster().reachable()
                && s.anotherLeads()
                && s.leaderIsUp()
                && s.leaderMember().flatMap(MemberView::asUpstream).isPresent();
        if (!clonesMember && !clonesSource(s)) {
            return Optional.of(NO_LEADER);
        }
        if (s.node().mayBeWritable()) {
            return Optional.of("PostgreSQL on this node may be accepting writes, can not reinitialize");
        }
        return s.node()
                .runningTask()
                .filter(task -> !request.force())
                .map(task -> task.kind().description() + " already in progress");
    }

    /** Cancels a reinit before it deletes data if this may be the only copy: there is no known leader and no source. */
    static Optional<Decision> cancelWithoutLeader(Situation s) {
        if (!s.node().isRunning(TaskKind.REINITIALIZE)
                || !s.hasData()
                || s.anotherLeads()
                || (s.followsSource() && s.source().isPresent())) {
            return Optional.empty();
        }
        String why = s.cluster().reachable() ? "the cluster no longer has a leader" : "the DCS is not accessible";
        return s.then(new Action.CancelTask(), why + ": canceling the reinit and keeping the data directory");
    }
}
