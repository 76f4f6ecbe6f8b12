package org.pgregent.launcher.rest;

import java.util.Map;
import java.util.Optional;
import java.util.function.Function;
import java.util.function.Supplier;
import org.pgregent.core.agent.StatusBoard;
import org.pgregent.core.agent.StatusBoard.Cycle;
import org.pgregent.core.model.NodeName;
import org.pgregent.core.port.Clock;
import org.pgregent.launcher.rest.RestApi.Reply;
import org.pgregent.launcher.rest.metrics.DecisionCounts;
import org.pgregent.launcher.rest.metrics.LeaderChangeTimings;
import org.pgregent.launcher.rest.metrics.Meters;
import org.pgregent.launcher.rest.metrics.MetricsText;
import org.pgregent.launcher.rest.metrics.PatroniMetrics;
import org.pgregent.launcher.rest.metrics.RegentMetrics;
import org.pgregent.launcher.rest.status.NodeStatus;

/** Serves the pgregent-specific endpoints under {@code /regent}, and the metrics. Thread-safe. */
final class RegentApi {

    static final String EVENTS = "/regent/events";

    private final StatusBoard board;
    private final Clock clock;
    private final AccessControl access;
    private final Meters meters;
    private final LeaderChangeTimings leaderChanges;
    private final DecisionCounts decisions = new DecisionCounts();
    private final EventHub events = new EventHub();

    RegentApi(
            NodeName name,
            StatusBoard board,
            Clock clock,
            AccessControl access,
            Meters meters,
            Function<Cycle, NodeStatus> status) {
        this.board = board;
        this.clock = clock;
        this.access = access;
        this.meters = meters;
        this.leaderChanges = new LeaderChangeTimings(name);
        board.onCycle(leaderChanges::onCycle);
        board.onCycle(decisions::onCycle);
        board.onCycle(cycle -> events.publish(ClusterEvents.of(cycle, status.apply(cycle))));
    }

    EventHub events() {
        return events;
    }

    /** {@code /regent} reveals more than health checks do, so only local, member or authorized callers may read it. */
    boolean isOpenTo(Caller caller) {
        return refusal(caller).isEmpty();
    }

    private Optional<Reply> refusal(Caller caller) {
        return access.isLocalOrMember(caller.from()) ? Optional.empty() : access.refusal(caller);
    }

    Reply answer(String path, Caller caller, Supplier<NodeStatus> status) {
        Optional<Reply> refusal = refusal(caller);
        if (refusal.isPresent()) {
            return refusal.get();
        }
        return switch (path) {
            case "/regent/explain" ->
                Reply.json(
                        200,
                        ExplainJson.of(
                                status.get(),
                                board.last(),
                                board.changes(),
                                leaderChanges.last(),
                                clock.monotonicNanos()));
            case "/regent/decisions" -> Reply.json(200, Map.of("decisions", ExplainJson.changes(board.changes())));
            default -> Reply.text(404, "unknown path; use /regent/explain, /regent/decisions or " + EVENTS);
        };
    }

    String metrics(NodeStatus status) {
        MetricsText text = new MetricsText(status.scope(), status.name().value());
        PatroniMetrics.write(text, status);
        RegentMetrics.write(
                text,
                new RegentMetrics.Source(
                        board.last(),
                        clock.monotonicNanos(),
                        decisions.counts(),
                        leaderChanges.last(),
                        meters,
                        events.listeners()));
        return text.toString();
    }
}
