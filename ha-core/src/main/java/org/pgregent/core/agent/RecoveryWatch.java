package org.pgregent.core.agent;

import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.concurrent.ConcurrentHashMap;
import org.pgregent.core.model.ClusterView;
import org.pgregent.core.model.MemberView;
import org.pgregent.core.model.NodeName;
import org.pgregent.core.model.NodeView;
import org.pgregent.core.model.QuorumRecovery;
import org.pgregent.core.model.RecoveryNotice;
import org.pgregent.core.model.RecoveryReport;
import org.pgregent.core.model.RecoveryView;
import org.pgregent.core.model.RecoveryView.Returned;
import org.pgregent.core.model.Settings;
import org.pgregent.core.port.Clock;
import org.pgregent.core.port.Recoveries;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Detects whether {@code regent recover} has continued the cluster without this node, and whether machines that a
 * recovery has removed are back. It queries the other agents directly, because the survivor and the removed machines no
 * longer share a DCS. Thread-safe.
 */
public final class RecoveryWatch {

    private static final Logger LOG = LoggerFactory.getLogger(RecoveryWatch.class);

    /**
     * A round of queries, one to each agent in {@code urls}.
     *
     * @param number identifies the round, so that late answers to an abandoned round can be recognized
     */
    private record Round(long number, Set<String> urls) {}

    private final LocalNode local;
    private final Optional<Recoveries> port;
    private final Clock clock;
    private final Runnable waker;
    private final List<QuorumRecovery> history;

    /**
     * The members' REST API URLs by name. A member stays in this map even after it has become another cluster's
     * primary, when {@link EvidenceKeeper} forgets it.
     */
    private final Map<String, String> members = new TreeMap<>();

    private final Set<String> pendingUrls = new TreeSet<>();
    private final Map<String, RecoveryReport> reportsByUrl = new TreeMap<>();
    private final Set<Integer> ignoredServers = ConcurrentHashMap.newKeySet();
    private Optional<Long> queriedNanos = Optional.empty();
    private long roundNumber;
    private long withoutDcsNanos;
    private boolean reachedDcs;
    private boolean checked;
    private boolean postgresStopped;
    private Optional<RecoveryNotice> removedBy;
    private volatile boolean saveFailed;

    RecoveryWatch(LocalNode local, Optional<Recoveries> port, Clock clock, Runnable waker) {
        this.local = local;
        this.port = port;
        this.clock = clock;
        this.waker = waker;
        this.history = port.map(RecoveryWatch::completedRecoveries).orElse(List.of());
        this.checked = port.isEmpty();
        // A saved notice of this node's removal applies only while the node still uses the quorum secret with which the
        // notice was signed.
        this.removedBy = port.flatMap(files -> files.savedRemoval().filter(files::replacesOwnQuorum));
    }

    /**
     * Returns the recorded recoveries, except any that was interrupted before it replaced the quorum secret. The notice
     * of such a recovery is signed with the current secret, so publishing it would stop all nodes.
     */
    private static List<QuorumRecovery> completedRecoveries(Recoveries files) {
        return files.history().stream()
                .filter(recovery -> !files.replacesOwnQuorum(recovery.notice()))
                .toList();
    }

    public synchronized RecoveryView view() {
        Map<NodeName, Returned> returned = new TreeMap<>();
        for (QuorumRecovery recovery : history) {
            for (NodeName name : recovery.removed().keySet()) {
                stateOf(name, recovery).ifPresent(state -> returned.put(name, state));
            }
        }
        return new RecoveryView(checked, removedBy, history, returned);
    }

    /**
     * Returns what this agent tells other agents about recoveries. A removed node includes the notice of its removal,
     * so that the others learn of the recovery even if the surviving node is down.
     */
    public synchronized RecoveryReport report() {
        List<RecoveryNotice> notices = new ArrayList<>(ownNotices());
        RecoveryReport.State state = RecoveryReport.State.ACTIVE;
        if (removedBy.isPresent()) {
            notices.add(removedBy.get());
            state = postgresStopped ? RecoveryReport.State.STOPPED : RecoveryReport.State.STOPPING;
        }
        return new RecoveryReport(local.scope(), local.name(), state, notices);
    }

    private List<RecoveryNotice> ownNotices() {
        return history.stream().map(QuorumRecovery::notice).toList();
    }

    private Optional<Returned> stateOf(NodeName name, QuorumRecovery recovery) {
        RecoveryReport report = reportsByUrl.get(recovery.removed().getOrDefault(name, ""));
        if (report == null || !report.name().equals(name) || !report.scope().equals(local.scope())) {
            return Optional.empty();
        }
        if (report.state() == RecoveryReport.State.STOPPED) {
            return Optional.of(Returned.STOPPED);
        }
        if (report.state() == RecoveryReport.State.UNSUPPORTED) {
            return Optional.of(Returned.CANNOT_STOP);
        }
        if (!ownNotices().containsAll(report.notices())) {
            return Optional.of(Returned.RECOVERED_TOO);
        }
        boolean invitedAgain = report.state() == RecoveryReport.State.ACTIVE
                && report.notices().contains(recovery.notice());
        return invitedAgain ? Optional.empty() : Optional.of(Returned.RUNNING);
    }

    synchronized void observed(NodeView node) {
        postgresStopped = node.postgres().isStopped() && !node.mayBeWritable();
    }

    /** Starts the queries that are due. Only the HA loop's thread may call this. It does not wait for the answers. */
    void poll(Map<String, String> knownMembers, ClusterView cluster, Settings settings) {
        if (port.isEmpty()) {
            return;
        }
        if (saveFailed) {
            view().removedBy().ifPresent(this::save);
        }
        Round round = beginRound(knownMembers, cluster, settings);
        for (String url : round.urls()) {
            port.get().query(url, settings.retryTimeout(), report -> answered(round, url, report));
        }
    }

    private synchronized Round beginRound(Map<String, String> knownMembers, ClusterView cluster, Settings settings) {
        long now = clock.monotonicNanos();
        members.putAll(knownMembers);
        members.remove(local.name().value());
        // The startup check for a recovery begins when the DCS first answers. Earlier queries do not count, because
        // they may have failed only because the network was not up.
        boolean beginsCheck = cluster.reachable() && !reachedDcs;
        reachedDcs |= beginsCheck;
        if (beginsCheck || !cluster.reachable()) {
            withoutDcsNanos = now;
        }
        boolean due = queriedNanos.isEmpty()
                || now - queriedNanos.get() >= settings.retryTimeout().toNanos();
        boolean beginsNextRound = due && pendingUrls.isEmpty();
        boolean begins = beginsCheck || beginsNextRound;
        if (!begins || removedBy.isPresent()) {
            return new Round(roundNumber, Set.of());
        }
        Set<String> urls = new TreeSet<>(members.values());
        history.forEach(recovery -> urls.addAll(recovery.removed().values()));
        // Members that the DCS shows as running need no query. That holds only once the DCS has been reachable for one
        // ttl, because a restarted quorum keeps the keys of absent members for that long.
        if (now - withoutDcsNanos > settings.ttl().toNanos()) {
            cluster.members().stream().filter(MemberView::isRunning).forEach(member -> member.apiUrl()
                    .ifPresent(urls::remove));
        }
        reportsByUrl.keySet().retainAll(urls);
        pendingUrls.clear();
        pendingUrls.addAll(urls);
        queriedNanos = Optional.of(now);
        checked |= reachedDcs && urls.isEmpty();
        roundNumber++;
        return new Round(roundNumber, urls);
    }

    /**
     * Whether this node must obey the notice. The notice must be signed with this quorum's secret, and must not come
     * from a node that {@code remove-node} has removed, although such a node still knows the secret.
     */
    private boolean removesThisNode(RecoveryNotice notice) {
        Recoveries files = port.orElseThrow();
        if (!files.replacesOwnQuorum(notice)) {
            return false;
        }
        boolean hasLeft = files.hasLeftQuorum(notice.serverId());
        if (hasLeft && ignoredServers.add(notice.serverId())) {
            LOG.warn(
                    "Ignoring 'regent recover' on {}, because that node was removed from this cluster."
                            + " It may be a primary: stop it, and keep the clients away from it",
                    notice.survivor());
        }
        return !hasLeft;
    }

    private void answered(Round round, String url, Optional<RecoveryReport> report) {
        Optional<RecoveryNotice> removal = report.stream()
                .flatMap(answer -> answer.notices().stream())
                .filter(this::removesThisNode)
                .findFirst();
        boolean isNewRemoval;
        boolean endsCheck;
        synchronized (this) {
            isNewRemoval = removal.isPresent() && removedBy.isEmpty();
            if (isNewRemoval) {
                removedBy = removal;
            }
            if (round.number() == roundNumber) {
                report.ifPresentOrElse(answer -> reportsByUrl.put(url, answer), () -> reportsByUrl.remove(url));
                pendingUrls.remove(url);
            }
            endsCheck = !checked && reachedDcs && pendingUrls.isEmpty();
            checked |= endsCheck;
        }
        // Wake the HA loop before saving the notice, so that a slow disk cannot delay stopping PostgreSQL.
        if (isNewRemoval || endsCheck) {
            waker.run();
        }
        if (isNewRemoval) {
            save(removal.orElseThrow());
        }
    }

    private void save(RecoveryNotice notice) {
        try {
            port.orElseThrow().saveRemoval(notice);
            saveFailed = false;
        } catch (IOException e) {
            if (!saveFailed) {
                LOG.warn("Cannot record that a recovery has removed this node; will retry: {}", e.toString());
            }
            saveFailed = true;
        }
    }
}
