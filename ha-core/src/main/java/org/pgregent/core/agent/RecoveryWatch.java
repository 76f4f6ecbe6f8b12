package org.pgregent.core.agent;

import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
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

    private final LocalNode local;
    private final Optional<Recoveries> port;
    private final Clock clock;
    private final Runnable waker;
    private final List<QuorumRecovery> history;

    /** The REST API URLs by name. Unlike the evidence, this keeps a member that is another cluster's primary. */
    private final Map<String, String> members = new TreeMap<>();

    private final Set<String> pendingUrls = new TreeSet<>();
    private final Map<String, RecoveryReport> reportsByUrl = new TreeMap<>();
    private Optional<Long> queriedNanos = Optional.empty();
    private long withoutDcsNanos;
    private boolean checked;
    private boolean postgresStopped;
    private Optional<RecoveryNotice> removedBy;
    private volatile boolean saveFailed;

    RecoveryWatch(LocalNode local, Ports ports) {
        this.local = local;
        this.port = ports.recoveries();
        this.clock = ports.clock();
        this.waker = ports.waker();
        this.history = port.map(Recoveries::history).orElse(List.of());
        this.checked = port.isEmpty();
        // A notice counts for as long as this node has the secret with which it was signed.
        this.removedBy = port.flatMap(files -> files.savedRemoval().filter(files::replacesOwnQuorum));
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
        for (String url : beginRound(knownMembers, cluster, settings)) {
            port.get().query(url, settings.retryTimeout(), report -> answered(url, report));
        }
    }

    private synchronized Set<String> beginRound(
            Map<String, String> knownMembers, ClusterView cluster, Settings settings) {
        long now = clock.monotonicNanos();
        members.putAll(knownMembers);
        members.remove(local.name().value());
        if (queriedNanos.isEmpty() || !cluster.reachable()) {
            withoutDcsNanos = now;
        }
        boolean due = queriedNanos.isEmpty()
                || now - queriedNanos.get() >= settings.retryTimeout().toNanos();
        if (!due || !pendingUrls.isEmpty() || removedBy.isPresent()) {
            return Set.of();
        }
        Set<String> urls = new TreeSet<>(members.values());
        history.forEach(recovery -> urls.addAll(recovery.removed().values()));
        // A quorum that starts again gives each former lease a whole ttl, so at first a member key proves nothing.
        if (now - withoutDcsNanos > settings.ttl().toNanos()) {
            cluster.members().stream().filter(MemberView::isRunning).forEach(member -> member.apiUrl()
                    .ifPresent(urls::remove));
        }
        reportsByUrl.keySet().retainAll(urls);
        pendingUrls.addAll(urls);
        queriedNanos = Optional.of(now);
        checked |= urls.isEmpty();
        return urls;
    }

    private void answered(String url, Optional<RecoveryReport> report) {
        Optional<RecoveryNotice> removal = report.stream()
                .flatMap(answer -> answer.notices().stream())
                .filter(port.orElseThrow()::replacesOwnQuorum)
                .findFirst();
        boolean isNewRemoval;
        boolean endsFirstRound;
        synchronized (this) {
            isNewRemoval = removal.isPresent() && removedBy.isEmpty();
            if (isNewRemoval) {
                removedBy = removal;
            }
            report.ifPresentOrElse(answer -> reportsByUrl.put(url, answer), () -> reportsByUrl.remove(url));
            pendingUrls.remove(url);
            endsFirstRound = !checked && pendingUrls.isEmpty();
            checked |= endsFirstRound;
        }
        // The HA loop is woken first, so that a slow disk cannot delay the stop.
        if (isNewRemoval || endsFirstRound) {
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
