package org.pgregent.core.model;

import java.time.Instant;
import java.util.Optional;

/**
 * A request in the /failover key: a switchover if it names the leader, otherwise a manual failover. Without a
 * candidate, any eligible member may take over. The node names are not validated and may not exist.
 *
 * @param drain whether a switchover first waits for the clients' running transactions
 * @param acceptsLoss whether the candidate of a failover wins even if another node has commits that it lacks
 */
public record FailoverRequest(
        Optional<String> leader,
        Optional<String> candidate,
        Optional<String> scheduledAt,
        boolean drain,
        boolean acceptsLoss) {

    public static final FailoverRequest NONE =
            new FailoverRequest(Optional.empty(), Optional.empty(), Optional.empty());

    public FailoverRequest(Optional<String> leader, Optional<String> candidate, Optional<String> scheduledAt) {
        this(leader, candidate, scheduledAt, true, false);
    }

    public FailoverRequest to(NodeName member) {
        return new FailoverRequest(leader, Optional.of(member.value()), Optional.empty(), drain, acceptsLoss);
    }

    public boolean isEmpty() {
        return leader.isEmpty() && candidate.isEmpty();
    }

    public boolean isSwitchover() {
        return leader.isPresent();
    }

    public String description() {
        return isSwitchover() ? "switchover" : "manual failover";
    }

    public String verb() {
        return isSwitchover() ? "switchover" : "failover";
    }

    public boolean names(NodeName node) {
        return candidate.equals(Optional.of(node.value()));
    }

    public boolean isFrom(NodeName node) {
        return leader.equals(Optional.of(node.value()));
    }

    public Optional<Instant> dueAt() {
        return scheduledAt.flatMap(text -> ScheduledTime.parse(text).flatMap(ScheduledTime::instant));
    }

    /** Removes scheduled_at. The leader does so when the request is due, so other nodes' clocks do not matter. */
    public FailoverRequest withoutSchedule() {
        return new FailoverRequest(leader, candidate, Optional.empty(), drain, acceptsLoss);
    }
}
