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
 * Finds out whether {@code regent recover} has replaced this node's quorum, and whether machines that a recovery has
 * removed are back. The DCS cannot tell, because each side has its own, so the other agents are queried. Thread-safe.
 */
public final class RecoveryWatch {

    private static final Logger LOG = LoggerFactory.getLogger(RecoveryWatch.class);

    /**
     * One query to each of some agents.
     *
     * @param number tells the late answers of an abandoned round from those of the current one
     */
    private record Round(long number, Set<String> urls) {}

    private final LocalNode local;
    private final Optional<Recoveries> port;
    private final Clock clock;
    private final Runnable waker;
    private final List<QuorumRecovery> history;

    /** The REST API URLs by name. Unlike the evidence, this keeps a member that is another cluster's primary. */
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
        // A notice counts for as long as this node has the secret with which it was signed.
        this.removedBy = port.flatMap(files -> files.savedRemoval().filter(files::replacesOwnQuorum));
    }

    /** A recovery that was interrupted before it replaced the secret has left a notice that would stop all nodes. */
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

    /** Returns the answer to other agents. A removed node passes the notice on, in case the survivor is down. */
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
        // Earlier queries may have failed only because the network was not up, so they do not count as the check.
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
        // A quorum that starts again gives each former lease a whole ttl, so at first a member key proves nothing.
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

    /** A node that {@code remove-node} has removed still has the secret, but no longer speaks for the cluster. */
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
        // The HA loop is woken first, so that a slow disk cannot delay the stop.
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
