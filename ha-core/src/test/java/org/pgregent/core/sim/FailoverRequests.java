package org.pgregent.core.sim;

import com.fasterxml.jackson.core.JsonProcessingException;
import com.fasterxml.jackson.databind.ObjectMapper;
import com.fasterxml.jackson.databind.node.ObjectNode;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.SplittableRandom;
import java.util.TreeMap;
import org.pgregent.core.sim.Branch.Point;

/**
 * Writes valid and invalid switchover and failover requests to the /failover key, and checks how the agents carry them
 * out.
 */
final class FailoverRequests {

    private static final ObjectMapper JSON = new ObjectMapper();
    private static final String KEY = SimCluster.BASE + "/failover";
    private static final long SECOND = 1_000_000_000L;

    /**
     * The time for which the /failover key must be unchanged before the checks apply, so that all nodes have seen the
     * same request.
     */
    private static final long SETTLED = 5 * SECOND;

    /** The states that pg_control shows for a primary, running or stopped. */
    private static final Set<String> WRITERS = Set.of("in production", "shutting down", "shut down");

    private record Request(Optional<String> leader, Optional<String> candidate, boolean scheduled) {}

    /**
     * A release of the leader key for a successor.
     *
     * @param lastAcknowledged the last write acknowledged before the key was released
     * @param requested true if an operator requested the handover, false if the agent was shutting down
     */
    private record Release(SimNode from, long at, Optional<Point> lastAcknowledged, boolean requested) {}

    private final SimCluster cluster;
    private final TreeMap<String, Long> named = new TreeMap<>();
    private final TreeMap<String, Long> leadersToReplace = new TreeMap<>();
    private final TreeMap<String, Long> forced = new TreeMap<>();
    private final TreeMap<String, Long> withoutMemberKeyAt = new TreeMap<>();
    private long changedAt = -1000 * SECOND;
    private Optional<Release> pending = Optional.empty();

    /** The node that last acquired the leader key, if a request named it as the candidate at that time. */
    private Optional<SimNode> requestedLeader = Optional.empty();

    /**
     * The node that last acquired the leader key, if it did so outside a pause for a switchover without a candidate.
     */
    private Optional<SimNode> switchoverWinner = Optional.empty();

    private boolean acceptsNextLoss;
    private long lossAcceptedAt = -1000 * SECOND;
    private int handovers;
    private int completed;

    FailoverRequests(SimCluster cluster) {
        this.cluster = cluster;
    }

    /** Returns the number of requested switchovers and failovers in which the leader released its key. */
    int handovers() {
        return handovers;
    }

    int completed() {
        return completed;
    }

    private Optional<Request> currentRequest() {
        return cluster.dcs().text(KEY).flatMap(text -> {
            try {
                ObjectNode json = (ObjectNode) JSON.readTree(text);
                Request request = new Request(
                        Optional.ofNullable(json.get("leader")).map(n -> n.asText()),
                        Optional.ofNullable(json.get("member")).map(n -> n.asText()),
                        json.has("scheduled_at"));
                return request.leader.isEmpty() && request.candidate.isEmpty()
                        ? Optional.empty()
                        : Optional.of(request);
            } catch (JsonProcessingException broken) {
                throw new IllegalStateException("the /failover key is not JSON: " + text, broken);
            }
        });
    }

    /**
     * Returns whether {@code node} may be promoted although {@code other} has more WAL. That is allowed if a request
     * names {@code node} as the candidate or {@code other} as the leader to replace. A candidate that has acquired the
     * leader key remains the operator's choice, however long its promotion takes.
     */
    boolean mayPassOver(SimNode node, SimNode other) {
        return named(node) || requestedLeader.equals(Optional.of(node)) || lately(leadersToReplace, other);
    }

    /**
     * Returns whether a request names this node as the candidate. A cancelled request still counts for one ttl, because
     * the agent may act on it late.
     */
    boolean named(SimNode node) {
        return lately(named, node);
    }

    /** A pause does not cancel a switchover whose winner has the leader key, because no primary would be left. */
    boolean mayBePromotedInPause(SimNode node) {
        return named(node) || (switchoverWinner.equals(Optional.of(node)) && isOpenSwitchoverPending());
    }

    private boolean isOpenSwitchoverPending() {
        return currentRequest()
                .filter(request -> !request.scheduled()
                        && request.leader().isPresent()
                        && request.candidate().isEmpty())
                .isPresent();
    }

    private boolean lately(Map<String, Long> namedAt, SimNode node) {
        recordNamedNodes();
        long since = namedAt.getOrDefault(node.name(), -1000 * SECOND);
        long frozenNanos = node.process().map(p -> p.frozenNanosSince(since)).orElse(0L);
        return cluster.scheduler().now() - since - frozenNanos
                < cluster.setup().ttl().toNanos();
    }

    /**
     * Records that the unscheduled request in the /failover key names its candidate and its leader at this time.
     * {@link #named}, {@link #mayPassOver} and {@link #failedOverTo} use these times.
     */
    private void recordNamedNodes() {
        currentRequest().filter(request -> !request.scheduled()).ifPresent(request -> {
            long now = cluster.scheduler().now();
            request.candidate().ifPresent(name -> named.put(name, now));
            request.leader().ifPresent(name -> leadersToReplace.put(name, now));
            request.candidate().filter(name -> request.leader().isEmpty()).ifPresent(name -> forced.put(name, now));
        });
    }

    // --- Operator requests ---

    void submitRandom(SplittableRandom random) {
        recordNamedNodes();
        if (!cluster.ledger().hadLeader()
                || cluster.dcs().isOut()
                || cluster.dcs().isElecting()) {
            return;
        }
        Optional<String> leader = cluster.dcs().holder().map(SimDcsServer.Holder::node);
        if (leader.isEmpty()) {
            withoutLeader(random);
            return;
        }
        String candidate = other(leader.get(), random);
        switch (random.nextInt(10)) {
            case 0 -> write(Optional.empty(), Optional.empty(), Optional.empty());
            case 1 -> write(Optional.of(candidate), Optional.of(leader.get()), Optional.empty());
            case 2 -> write(leader, Optional.of("n9"), Optional.empty());
            case 3, 4 -> {
                acceptsNextLoss = !cluster.setup().hasOnlyHarmlessFaults()
                        && cluster.scheduler().now() % 4 == 0;
                write(Optional.empty(), Optional.of(candidate), Optional.empty());
            }
            case 5, 6 -> write(leader, Optional.empty(), Optional.empty());
            case 7 -> {
                long in = random.nextLong(60 * SECOND);
                String at =
                        cluster.node(leader.get()).clock().wall().plusNanos(in).toString();
                write(leader, Optional.of(candidate), Optional.of(at));
            }
            default -> write(leader, Optional.of(candidate), Optional.empty());
        }
    }

    /**
     * Requests a failover to a random node while there is no leader. In maintenance mode the request is skipped if a
     * primary may still be running, because the guard process would not stop that primary. The same holds if a node is
     * not in the /failsafe key: the operator then vouches that no primary runs.
     */
    private void withoutLeader(SplittableRandom random) {
        boolean mayRun = cluster.nodes().stream().anyMatch(n -> n.postgres().isPrimaryOrBecoming());
        boolean unlisted = cluster.nodes().stream().anyMatch(cluster.failsafe()::isOutside);
        if (cluster.setup().hasOnlyHarmlessFaults() || ((cluster.operator().isPaused() || unlisted) && mayRun)) {
            return;
        }
        List<SimNode> nodes = cluster.nodes();
        write(
                Optional.empty(),
                Optional.of(nodes.get(random.nextInt(nodes.size())).name()),
                Optional.empty());
    }

    /**
     * Requests a manual failover if a leader election in synchronous mode is stuck. Standbys that do not accept
     * connections yet cannot vote, and they receive no WAL until there is a leader. The simulated operator therefore
     * fails over to a node that logs "may lack acknowledged commits", and accepts the possible loss. It
     * chooses the one with the most WAL: the former primary, as docs/failures.md advises. An expired request that is
     * still in the /failover key is overwritten.
     */
    void failOverIfVotersCannotOpen() {
        boolean expired = cluster.scheduler().now() - changedAt
                > cluster.operator().longestTtl().toNanos();
        if (cluster.dcs().holder().isEmpty()
                && (currentRequest().isEmpty() || expired)
                && cluster.nodes().stream().anyMatch(node -> node.postgres().awaitsSnapshot())) {
            cluster.nodes().stream()
                    .filter(node -> node.reports("may lack acknowledged commits") && node.postgres().wal != null)
                    .max(Comparator.comparing(node -> node.postgres().wal.lsn()))
                    .ifPresent(this::failOverTo);
        }
    }

    /** Whether an operator has used --accept-data-loss within three ttls, the longest delay of a write. */
    boolean acceptsLoss() {
        return cluster.dcs().text(KEY).orElse("").contains("regent_accept_data_loss")
                || cluster.scheduler().now() - lossAcceptedAt
                        < 3 * cluster.operator().longestTtl().toNanos();
    }

    void forceFailoverTo(SimNode candidate) {
        acceptsNextLoss = true;
        failOverTo(candidate);
    }

    void failOverTo(SimNode candidate) {
        write(Optional.empty(), Optional.of(candidate.name()), Optional.empty());
    }

    void withdraw() {
        write(Optional.empty(), Optional.empty(), Optional.empty());
    }

    private String other(String leader, SplittableRandom random) {
        List<String> others = cluster.nodes().stream()
                .map(SimNode::name)
                .filter(name -> !name.equals(leader))
                .toList();
        return others.get(random.nextInt(others.size()));
    }

    private void write(Optional<String> leader, Optional<String> candidate, Optional<String> at) {
        ObjectNode json = JSON.createObjectNode();
        leader.ifPresent(name -> json.put("leader", name));
        candidate.ifPresent(name -> json.put("member", name));
        at.ifPresent(time -> json.put("scheduled_at", time));
        if (acceptsNextLoss) {
            json.put("regent_accept_data_loss", "true");
            lossAcceptedAt = cluster.scheduler().now();
        }
        acceptsNextLoss = false;
        cluster.trace()
                .add(
                        "operator",
                        json.isEmpty()
                                ? "cancels the switchover or failover"
                                : "requests a switchover or failover: " + json);
        changed();
        cluster.liveness().disturbed();
        cluster.dcs().operatorWrites(KEY, json.toString());
        changed();
    }

    // --- Checks of the outcome ---

    /** Records that the /failover key was changed or is about to be changed. */
    void changed() {
        changedAt = cluster.scheduler().now();
        recordNamedNodes();
    }

    /**
     * Checks that a successor has all WAL of a leader that released its key for a switchover or a clean agent shutdown.
     * A write that the DCS has delayed may have been sent, at {@code sentAt}, before the shutdown began.
     */
    void released(SimNode old, long sentAt) {

        boolean shuttingDown = old.shutsDownWithSuccessor(sentAt);
        boolean wrote = WRITERS.contains(old.postgres().control);
        // In synchronous mode a leader may release the leader key after primary_stop_timeout without waiting for a
        // successor, because the /sync key protects the acknowledged commits. Skip the check in that case.
        boolean timedOut = cluster.syncGuarantee().isActive() && cluster.setup().stopTimeout() > 0 && !old.handsOver();
        if ((!old.handsOver() && !(shuttingDown && wrote)) || timedOut) {
            return;
        }
        handovers += shuttingDown ? 0 : 1;
        Point end = old.postgres().wal;
        boolean down =
                old.postgres().control.equals("shut down") && !old.postgres().acceptsWrites();
        // If the leader's agent is shutting down, it suffices that any member has all its WAL, so ignore the candidate
        // in the /failover key.
        Optional<Request> request = shuttingDown ? Optional.empty() : currentRequest();
        Optional<String> candidate = settled() ? request.flatMap(Request::candidate) : Optional.empty();
        boolean received = cluster.nodes().stream()
                .filter(n -> n != old && candidate.map(n.name()::equals).orElse(true))
                .anyMatch(n -> n.postgres().wal != null && end.isPrefixOf(n.postgres().wal));
        // As in Patroni, an agent that exits in asynchronous mode needs only a successor within
        // maximum_lag_on_failover.
        if (down
                && !received
                && shuttingDown
                && !old.handsOver()
                && !cluster.syncGuarantee().isActive()) {
            cluster.ledger().releasedWithLag();
            return;
        }
        if (!down || !received) {
            cluster.violated(
                    Invariant.LOSSLESS_SWITCHOVER,
                    old.name() + " released the leader key " + (shuttingDown ? "on shutdown" : "for " + request)
                            + " at " + end + " in state '" + old.postgres().control
                            + "', before a successor had all its WAL");
        }
        pending = Optional.of(
                new Release(old, cluster.scheduler().now(), cluster.ledger().lastAcknowledged(), !shuttingDown));
    }

    /**
     * Cancels the check of the current switchover or failover, because the DCS has lost its data, including the
     * /failover key.
     */
    void dcsWiped() {
        pending = Optional.empty();
        changed();
    }

    /** Cancels the check of the current switchover or failover, because the cluster has become a standby cluster. */
    void expectNoPrimary() {
        pending = Optional.empty();
    }

    private boolean settled() {
        return cluster.scheduler().now() - changedAt > SETTLED;
    }

    /**
     * Called when a node acquires the leader key. Reports a violation if the /failover key names another candidate that
     * was available the whole time. The node is judged by what it could know at {@code sentAt}, when it sent the write.
     */
    void taken(SimNode node, long sentAt) {
        requestedLeader = Optional.of(node).filter(this::named);
        switchoverWinner = Optional.of(node)
                .filter(any -> isOpenSwitchoverPending() && !cluster.operator().isPauseSet());
        Optional<String> candidate =
                currentRequest().filter(o -> !o.scheduled()).flatMap(Request::candidate);
        boolean inTime = pending.filter(Release::requested)
                .map(p -> age(p) < cluster.setup().ttl().toNanos() - SETTLED)
                .orElse(false);
        boolean quiet =
                cluster.faults().lastNetworkChange() < cluster.scheduler().now() - SETTLED;
        // Do not check an agent that was frozen until recently, because it may act on a decision that it made before
        // the freeze.
        boolean notRecentlyFrozen = node.upNanos() - (cluster.scheduler().now() - sentAt) > SETTLED;
        if (!inTime
                || !notRecentlyFrozen
                || sentAt - changedAt <= SETTLED
                || !quiet
                || candidate.isEmpty()
                || candidate.get().equals(node.name())) {
            return;
        }
        for (SimNode other : cluster.nodes()) {
            PgServer pg = other.postgres();
            // A candidate whose lease has expired is no member, and the others cannot learn its address.
            boolean available = other.name().equals(candidate.get())
                    && cluster.dcs().member(other.name()).isPresent()
                    && sentAt - withoutMemberKeyAt.getOrDefault(other.name(), 0L) > SETTLED
                    && !other.isForbidden()
                    && !pg.isUnreadable()
                    && cluster.scheduler().now() - Math.max(pg.unresponsiveUntil, pg.rejectsUntil) > SETTLED
                    && other.upNanos() > SETTLED
                    && pg.isReplica()
                    && cluster.scheduler().now() - pg.startedAt > SETTLED
                    && cluster.replication().reaches(node, other);
            if (available && !pending.get().from().equals(node)) {
                cluster.violated(
                        Invariant.REQUESTED_CANDIDATE_LEADS,
                        node.name() + " acquired the leader key although the requested candidate " + other.name()
                                + " is available");
            }
        }
    }

    private long age(Release handover) {
        return cluster.scheduler().now() - handover.at();
    }

    /**
     * Checks that a node promoted within one ttl of a requested handover has every acknowledged write. After that time
     * a normal leader election decides.
     */
    void becamePrimary(SimNode node) {
        if (pending.isEmpty()) {
            return;
        }
        Release handover = pending.get();
        pending = Optional.empty();
        if (node != handover.from() && handover.requested()) {
            completed++;
        }
        boolean lost = handover.lastAcknowledged()
                .map(last -> !last.isPrefixOf(node.postgres().wal))
                .orElse(false);
        if (lost
                && handover.requested()
                && !failedOverTo(node)
                && age(handover) < cluster.setup().ttl().toNanos()) {
            cluster.violated(
                    Invariant.LOSSLESS_SWITCHOVER,
                    node.name() + " is primary at " + node.postgres().wal + " after "
                            + handover.from().name()
                            + " released the leader key, and the write acknowledged at "
                            + handover.lastAcknowledged().get() + " is lost");
        }
    }

    /**
     * Returns whether an operator recently requested a failover to this node. This is the only kind of request that may
     * lose writes.
     */
    boolean failedOverTo(SimNode node) {
        return lately(forced, node);
    }

    /**
     * Returns whether an operator requested a failover to this node within three ttls, the longest delay of a write.
     */
    boolean wasForcedLately(SimNode node) {
        return failedOverTo(node)
                || cluster.scheduler().now() - forced.getOrDefault(node.name(), -1000 * SECOND)
                        < 3 * cluster.setup().ttl().toNanos();
    }

    /**
     * Checks that there is a new primary within ttl + 60 s after a leader released its key for a successor. Applies
     * only to runs whose faults are harmless, such as clean restarts.
     */
    void check() {
        for (SimNode node : cluster.nodes()) {
            if (cluster.dcs().member(node.name()).isEmpty()) {
                withoutMemberKeyAt.put(node.name(), cluster.scheduler().now());
            }
        }
        boolean late = pending.map(p -> age(p) > cluster.setup().ttl().toNanos() + 60 * SECOND)
                .orElse(false);
        if (late
                && cluster.setup().hasOnlyHarmlessFaults()
                && !cluster.operator().isPaused()) {
            cluster.violated(
                    Invariant.SWITCHOVER_COMPLETES,
                    "there is no primary " + age(pending.get()) / SECOND + " s after "
                            + pending.get().from().name() + " released the leader key for a successor");
        }
    }
}
