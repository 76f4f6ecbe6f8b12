package org.pgregent.core.decide;

import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import org.pgregent.core.model.ClusterView;
import org.pgregent.core.model.FailoverRequest;
import org.pgregent.core.model.Floors;
import org.pgregent.core.model.Floors.Floor;
import org.pgregent.core.model.HistoryEntry;
import org.pgregent.core.model.LeaseView;
import org.pgregent.core.model.LogicalSlots;
import org.pgregent.core.model.Lsn;
import org.pgregent.core.model.MemberView;
import org.pgregent.core.model.NodeName;
import org.pgregent.core.model.NodeView;
import org.pgregent.core.model.Now;
import org.pgregent.core.model.PostgresView;
import org.pgregent.core.model.PostgresView.Control;
import org.pgregent.core.model.Role;
import org.pgregent.core.model.SafeTimes;
import org.pgregent.core.model.Settings;
import org.pgregent.core.model.StandbyCluster;
import org.pgregent.core.model.SyncView;
import org.pgregent.core.model.TaskKind;
import org.pgregent.core.model.TaskView;
import org.pgregent.core.model.Timeline;
import org.pgregent.core.model.Upstream;
import org.pgregent.core.model.Versioned;
import org.pgregent.core.model.WalEnd;
import org.pgregent.core.model.WriteRight;
import org.pgregent.core.stop.Phase;
import org.pgregent.core.stop.PlannedStop;
import org.pgregent.core.stop.Purpose;

/** The inputs of one HA cycle's decision, with the predicates and helper methods that the HA rules use. */
public record Situation(ClusterView cluster, NodeView node, Settings settings, Now now, Memory memory) {

    private static final Set<TaskKind> REPAIRS = Set.of(
            TaskKind.CHECK_COMMITS, TaskKind.REWIND, TaskKind.REMOVE_DATA, TaskKind.CLONE, TaskKind.REINITIALIZE);

    // --- Leadership ------------------------------------------------------------------------------------------------

    public NodeName me() {
        return node.name();
    }

    /** Whether the leader key names this node and is attached to its current lease, not known to be expired. */
    public boolean iLead() {
        return cluster.reachable()
                && node.lease().isHeld()
                && !node.lease().lost()
                && cluster.leader()
                        .map(l -> l.name().equals(me())
                                && l.leaseId().equals(node.lease().id()))
                        .orElse(false);
    }

    /** Whether the leader key names this node but is attached to an old lease, such as the previous agent's. */
    public boolean holdsKeyOnFormerLease() {
        return namedOnAnotherLease()
                && (!memory.leader().everLed() || failsafe().holdsKeyOnOldLease(cluster));
    }

    /** Whether another agent that uses the same node name has taken the leader key since this process was leader. */
    public boolean duplicateNameLeads() {
        return namedOnAnotherLease() && !holdsKeyOnFormerLease();
    }

    private boolean namedOnAnotherLease() {
        return cluster.reachable()
                && cluster.leader().map(l -> l.name().equals(me())).orElse(false)
                && !iLead();
    }

    public boolean anotherLeads() {
        return cluster.reachable()
                && cluster.leader().map(l -> !l.name().equals(me())).orElse(false);
    }

    public boolean nobodyLeads() {
        return cluster.reachable() && cluster.leader().isEmpty();
    }

    public boolean iLedBeforeTheOutage() {
        return !cluster.reachable()
                && memory.leader().lease().isPresent()
                && memory.leader().lease().equals(node.lease().id());
    }

    // --- Lease and permission to write -----------------------------------------------------------------------------

    public LeaseView lease() {
        return node.lease();
    }

    /** Whether this node has a lease with more time left than the margin that is reserved for stopping PostgreSQL. */
    public boolean leaseHasTime() {
        return !lease().lost() && !lease().writeRight().isOverAt(now.monotonicNanos());
    }

    /** Returns the permission to accept writes. In a DCS outage, the lease grants it only if this node was leader. */
    public WriteRight writeRight() {
        boolean leaseCounts = !lease().lost() && (cluster.reachable() || iLedBeforeTheOutage());
        WriteRight byLease = leaseCounts ? lease().writeRight() : WriteRight.NONE;
        boolean holdsOldKeyWithoutData = holdsKeyOnFormerLease() && !hasData();
        boolean keyIsMissing = nobodyLeads() || holdsOldKeyWithoutData;
        if (keyIsMissing && node.guard().isArmed() && node.guard().endsBefore(byLease)) {
            // Until the leader key is attached to this lease, the guard's deadline is not extended.
            byLease = node.guard().writeRight(times());
        }
        WriteRight adopted = adopted();
        WriteRight own = byLease.or(failsafe().right());
        return adopted.isOverAt(now.monotonicNanos()) ? own : own.or(adopted);
    }

    public FailsafeMemory failsafe() {
        return memory.fencing().failsafe();
    }

    /** Whether the permission to accept writes has expired, so that a primary must be stopped now. */
    public boolean mayNotWrite() {
        return writeRight().isOverAt(now.monotonicNanos());
    }

    public SafeTimes times() {
        return lease().times().orElseGet(() -> SafeTimes.of(settings.ttl()));
    }

    /**
     * Returns the permission to write for a primary that was already running when this agent started, until the agent
     * becomes leader. It lasts until shortly before the guard's deadline, which the previous agent process set. If the
     * guard has no deadline, it lasts for one retry_timeout, and only while the DCS is reachable.
     */
    private WriteRight adopted() {
        boolean guardChecked =
                node.guard().alive() || memory.fencing().guardTried().isPresent();
        if (memory.leader().everLed() || lease().lost()) {
            return WriteRight.NONE;
        }
        boolean checkedWithoutDcs = guardChecked && !cluster.reachable();
        if (node.guard().isArmed() || checkedWithoutDcs) {
            return node.guard().writeRight(times());
        }
        return new WriteRight(
                WriteRight.Source.ADOPTED,
                memory.startedNanos()
                        + settings.retryTimeout().plus(times().stopMargin()).toNanos(),
                times());
    }

    /** Whether the guard has acknowledged a deadline that lies within the current lease and is not imminent. */
    public boolean guardCovers() {
        return node.guard().covers(lease().writeRight(), now.monotonicNanos());
    }

    // --- State of this node ----------------------------------------------------------------------------------------

    public PostgresView postgres() {
        return node.postgres();
    }

    public boolean inStandbyCluster() {
        return settings.leadersRole() == Role.STANDBY_LEADER;
    }

    /** Returns this node's role, if PostgreSQL reports one. */
    public Optional<Role> role() {
        return postgres().role().map(role -> settings.roleOf(role, iLead() && !node.promotionRequested()));
    }

    /** Whether this node has the role that a leader has in this cluster: primary, or standby leader. */
    public boolean isInLeadersRole() {
        return role().equals(Optional.of(settings.leadersRole()));
    }

    /**
     * Whether the guard must be armed while this node leads. A standby leader accepts no writes and needs no fencing.
     */
    public boolean needsGuard() {
        return !inStandbyCluster() || node.mayBeWritable();
    }

    public LogicalSlots logicalSlots() {
        return LogicalSlots.of(cluster, settings);
    }

    public Optional<WalEnd> walEnd() {
        return WalEnd.of(postgres().wal().timeline(), postgres().wal().position());
    }

    /** Whether the time {@code nanos} is present and less than {@code limit} ago. */
    public boolean isRecent(Optional<Long> nanos, Duration limit) {
        return nanos.filter(at -> now.since(at).compareTo(limit) < 0).isPresent();
    }

    public boolean paused() {
        return settings.paused();
    }

    public boolean busy() {
        return node.runningTask().isPresent();
    }

    public boolean hasData() {
        return postgres().dataDir() == PostgresView.DataDir.PRESENT;
    }

    public boolean mayFillDataDir() {
        return postgres().dataDir() == PostgresView.DataDir.EMPTY
                || postgres().dataDir() == PostgresView.DataDir.UNFINISHED
                || postgres().dataDir() == PostgresView.DataDir.INTERRUPTED;
    }

    public boolean systemIdMismatch() {
        return cluster.reachable()
                && cluster.systemId().isPresent()
                && postgres().systemId().isPresent()
                && !cluster.systemId().equals(postgres().systemId());
    }

    public boolean backingOff(TaskKind kind) {
        return memory.failure(kind)
                .map(f -> !now.isAtOrAfter(f.notBeforeNanos()))
                .orElse(false);
    }

    /** Returns how often in a row the task has failed. */
    public int failures(TaskKind kind) {
        return memory.failure(kind).map(TaskMemory.Failure::times).orElse(0);
    }

    Optional<TaskView> justFinished() {
        return node.task().filter(t -> !t.isRunning() && t.id() > memory.tasks().lastEnded());
    }

    public String lastFailure(TaskKind kind) {
        return memory.failure(kind)
                .map(f -> " (attempt " + f.times() + " failed: " + f.why() + ")")
                .orElse("");
    }

    public boolean behindTheClusterTimeline() {
        Optional<Timeline> mine = postgres().wal().timeline();
        return mine.isPresent()
                && cluster.timeline().isPresent()
                && mine.get().isBefore(cluster.timeline().get());
    }

    /**
     * Returns the LSN at which the cluster's timeline began, if this node's timeline has the same number but began at
     * another LSN. A timeline number can be used twice after the DCS has lost its data.
     */
    public Optional<Lsn> conflictingSwitchPoint() {
        List<PostgresView.HistoryLine> own = postgres().history();
        if (own.isEmpty() || !postgres().wal().timeline().equals(cluster.timeline())) {
            return Optional.empty();
        }
        return cluster.history().stream()
                .flatMap(key -> key.value().stream())
                .map(HistoryEntry::switchPoint)
                .reduce((earlier, later) -> later)
                .filter(recorded -> !recorded.equals(own.get(own.size() - 1).switchPoint()));
    }

    // --- Other members ---------------------------------------------------------------------------------------------

    /** Returns the /sync key if it currently restricts which nodes may become leader. */
    public Optional<SyncView> sync() {
        return cluster.bindingSync(settings);
    }

    public boolean syncAdmits(NodeName name) {
        return sync().map(key -> key.isMember(name)).orElse(true);
    }

    public Optional<MemberView> leaderMember() {
        return anotherLeads() ? cluster.leaderMember() : Optional.empty();
    }

    public boolean isPublishedAsPrimary() {
        return cluster.member(me())
                .filter(m -> m.mayBecomePrimary() || (m.reportsPrimary() && !m.reportsDown()))
                .isPresent();
    }

    /**
     * Delays a start as primary until the guard has the deadline and this node's member key shows the new role.
     * Example: leader n2 restarts its crashed PostgreSQL. Meanwhile an operator deletes the leader key, and n3 acquires
     * it. Only n2's member key shows n3 that n2 may accept writes.
     */
    public Optional<Decision> prepareStartAsPrimary(Memory next) {
        if (!guardCovers()) {
            return thenSoon(
                    "not starting as primary until the guard has confirmed the lease deadline",
                    next,
                    Duration.ofMillis(50));
        }
        return isPublishedAsPrimary()
                ? Optional.empty()
                : then(
                        new Action.Wait(),
                        "not starting as primary until this node's member key in the DCS announces the new role",
                        next.with(next.promotion().announcing()));
    }

    public boolean leaderIsUp() {
        return leaderMember()
                .map(m -> m.isRunning() && (inStandbyCluster() ? m.reportsStandbyLeader() : m.reportsPrimary()))
                .orElse(false);
    }

    /** Returns the server outside the cluster that a standby cluster replicates from. */
    public Optional<Upstream> source() {
        return settings.standbyCluster().flatMap(StandbyCluster::source);
    }

    /** Whether this node of a standby cluster gets its WAL from outside the cluster, as no other member leads. */
    public boolean followsSource() {
        return inStandbyCluster() && !anotherLeads();
    }

    /** Whether the agent may rewind or replace this node's data if it has diverged. */
    public boolean canRepairDivergence() {
        boolean canRewind = settings.usePgRewind()
                && postgres().control().map(PostgresView.Control::rewindable).orElse(true);
        return canRewind || settings.removeDataOnDivergence();
    }

    /**
     * Whether this standby leader is down in order to repair its divergence from the source. It keeps the leader key
     * until an operator requests a failover: the other members have the same WAL, and each would stop or delete its
     * data in turn. A former primary is different, because it may be the only node that has diverged.
     */
    public boolean repairsAsStandbyLeader() {
        boolean repairing = memory.recovery()
                        .verdict()
                        .filter(verdict ->
                                verdict.divergence() == TaskView.Divergence.DIVERGED && canRepairDivergence())
                        .isPresent()
                || node.task().filter(task -> REPAIRS.contains(task.kind())).isPresent();
        return repairing
                && dueRequest()
                        .filter(request -> !request.value().isSwitchover())
                        .isEmpty()
                && iLead()
                && source().isPresent()
                && postgres().isStopped()
                && postgres().control().filter(PostgresView.Control::wasPrimary).isEmpty();
    }

    /** Returns the server whose WAL history this node must share: the source of a standby cluster, or the leader. */
    public Optional<Upstream> rewindSource() {
        return source().or(() -> leaderMember().flatMap(MemberView::asUpstream));
    }

    /**
     * Returns the source if this node follows it, else the replicatefrom member if it is running, else the leader.
     * Empty if WAL comes from the archive alone.
     */
    public Optional<Upstream> wantedUpstream() {
        if (followsSource()) {
            return source();
        }
        if (node.tags().noStream()) {
            return Optional.empty();
        }
        Optional<Upstream> chosen = cluster.replicateFrom(me(), node.tags())
                .flatMap(name -> cluster.members().stream()
                        .filter(m -> m.name().value().equals(name) && m.isRunning())
                        .findFirst())
                .flatMap(MemberView::asUpstream);
        return chosen.isPresent() ? chosen : leaderMember().flatMap(MemberView::asUpstream);
    }

    /** Whether the /history key shows that the promotion of another node began this timeline. */
    public boolean timelineBegunByAnother(Timeline timeline) {
        return cluster.history().stream()
                .flatMap(history -> history.value().stream())
                .filter(entry -> entry.timeline().number() + 1 == timeline.number())
                .flatMap(entry -> entry.newLeader().stream())
                .anyMatch(begunBy -> !begunBy.equals(node.name().value()));
    }

    public boolean anotherBeganThePresentTimeline() {
        return cluster.timeline().map(this::timelineBegunByAnother).orElse(false);
    }

    /** Returns the leader and its timeline. The source's timeline is known from the history files fetched from it. */
    public Optional<RecoveryMemory.ComparedLeader> comparedLeader() {
        if (followsSource()) {
            Optional<Timeline> newest =
                    postgres().wal().newestTimeline().or(postgres().wal()::timeline);
            return source().map(source -> new RecoveryMemory.ComparedLeader(source.name(), newest));
        }
        return leaderMember().map(m -> new RecoveryMemory.ComparedLeader(m.name(), m.timeline()));
    }

    // --- Switchover and failover requests --------------------------------------------------------------------------

    public Optional<Versioned<FailoverRequest>> request() {
        return cluster.reachable() ? cluster.failover().filter(r -> !r.value().isEmpty()) : Optional.empty();
    }

    /** Returns the /failover request if it is due. The leader removes scheduled_at when that time has come. */
    public Optional<Versioned<FailoverRequest>> dueRequest() {
        return request().filter(r -> r.value().scheduledAt().isEmpty());
    }

    public boolean isRequestedCandidate() {
        return dueRequest().map(r -> r.value().names(me())).orElse(false);
    }

    /** Whether an operator requested a failover to this node, thereby accepting the loss of commits that it lacks. */
    public boolean isFailoverCandidate() {
        return dueRequest()
                .map(r -> r.value().names(me()) && !r.value().isSwitchover())
                .orElse(false);
    }

    /** Whether an operator has requested a failover to this node, and has accepted that commits may be lost. */
    public boolean isForcedCandidate() {
        return isFailoverCandidate() && dueRequest().orElseThrow().value().acceptsLoss();
    }

    /**
     * Whether the /failover request was made while there was no leader. Such a request counts as the operator's
     * confirmation that the former leader is down.
     */
    public boolean wasRequestedWithoutLeader() {
        return memory.handover()
                .request()
                .filter(HandoverMemory.SeenRequest::withoutLeader)
                .isPresent();
    }

    /** Whether this node is the requested candidate, or acquired the leader key for the pending request. */
    public boolean leadsByRequest() {
        return isRequestedCandidate()
                || dueRequest()
                        .map(Versioned::version)
                        .filter(version -> memory.race().acquiredForRequest().equals(Optional.of(version)))
                        .isPresent();
    }

    /** Returns FAILOVER if a manual failover is due according to the /failover key, and otherwise SWITCHOVER. */
    public Purpose requestedPurpose() {
        return dueRequest().filter(request -> !request.value().isSwitchover()).isPresent()
                ? Purpose.FAILOVER
                : Purpose.SWITCHOVER;
    }

    public Optional<PlannedStop> plannedStop() {
        return memory.handover().stop();
    }

    public boolean isInPhase(Phase phase) {
        return plannedStop().filter(stop -> stop.phase() == phase).isPresent();
    }

    /**
     * Returns the state without the planned stop, so that the rules for a leader whose PostgreSQL is down take over.
     */
    public Memory abandoningStop() {
        return memory.with(memory.handover().cancelled());
    }

    /** Whether the guard is needed despite maintenance mode, which is only while this node is becoming primary. */
    public boolean guardedInPause() {
        if (!paused() || postgres().isPrimary() || !needsGuard()) {
            return false;
        }
        boolean promotionPending = node.promotionRequested() && !postgres().isStopped();
        boolean becoming = promotionPending
                || node.runningTask().map(t -> t.kind().makesWritable()).orElse(false);
        // The guard stays active during a promotion even if the DCS is unreachable, because then only the guard could
        // stop the new primary.
        if (becoming) {
            return true;
        }
        if (!iLead()) {
            return false;
        }
        return leadsByRequest() || isInPhase(Phase.TAKE_BACK);
    }

    /** Returns the state in which this node stays out of leader elections for one ttl, so that another node can win. */
    public Memory lettingOthersRace() {
        return memory.with(
                memory.race().noRaceUntil(now.monotonicNanos() + settings.ttl().toNanos()));
    }

    // --- Factory methods for decisions -----------------------------------------------------------------------------

    public Optional<Decision> then(Action action, String because) {
        return decide(action, because, memory, Duration.ZERO);
    }

    public Optional<Decision> then(Action action, String because, Memory next) {
        return decide(action, because, next, Duration.ZERO);
    }

    public Optional<Decision> releaseKey(String because) {
        return releaseKey(Optional.empty(), because, memory);
    }

    /** Releases the leader key after publishing the given position, if that is possible. */
    public Optional<Decision> releaseKey(Optional<Lsn> position, String because, Memory next) {
        Optional<Lsn> published = cluster.floors().flatMap(Floors::last).map(Floor::written);
        // Never publish a lower WAL position than the DCS already has, because the candidates are compared with it.
        // This node's position can be lower if its disk was restored from a snapshot.
        Optional<Lsn> higher =
                position.filter(own -> published.filter(own::isBefore).isEmpty());
        return release(new Action.ReleaseLeadership(higher), false, because, next);
    }

    /**
     * Releases the leader key after publishing the shutdown checkpoint. The postmaster may still be sending and
     * archiving WAL, but writes none.
     */
    public Optional<Decision> releaseKeyAfter(Control shutdown, String because, Memory next) {
        return release(
                new Action.ReleaseAtPosition(
                        shutdown.checkpoint(), cluster.status().map(Versioned::version)),
                shutdown.state().equals("shut down"),
                because,
                next);
    }

    /**
     * Releases the leader key, but only once PostgreSQL cannot accept writes, because another node may be promoted at
     * once. All rules release the key through this method.
     */
    private Optional<Decision> release(Action action, boolean shutDown, String because, Memory next) {
        boolean ownDataMayBeWritable = !shutDown && !systemIdMismatch() && node.mayBeWritable();
        boolean writable = node.isBecomingPrimary() || ownDataMayBeWritable;
        if (!writable) {
            return then(action, because, next.with(next.race().elected(false)));
        }
        String first = "PostgreSQL may accept writes, and must stop before the leader key is released";
        return node.isRunning(TaskKind.STOP) || paused()
                ? waitBecause(first, Duration.ofSeconds(1))
                : start(new Action.StopPostgres(true), first + lastFailure(TaskKind.STOP));
    }

    public Optional<Decision> waitBecause(String because) {
        return decide(new Action.Wait(), because, memory, settings.loopWait());
    }

    public Optional<Decision> waitBecause(String because, Duration atMost) {
        return decide(new Action.Wait(), because, memory, atMost);
    }

    public Optional<Decision> thenSoon(String because, Memory next, Duration atMost) {
        return decide(new Action.Wait(), because, next, atMost);
    }

    public Optional<Decision> thenSoon(Action action, String because, Duration atMost) {
        return decide(action, because, memory, atMost);
    }

    public Optional<Decision> thenSleep(Action action, String because, Memory next) {
        return decide(action, because, next, settings.loopWait());
    }

    /** Decides to start a background task. Its completion triggers the next HA cycle. */
    public Optional<Decision> start(Action.Task task, String because) {
        return decide(task, because, memory, Duration.ofSeconds(1));
    }

    public Optional<Decision> start(Action.Task task, String because, Memory next) {
        return decide(task, because, next, Duration.ofSeconds(1));
    }

    /**
     * Starts a task that can fail. After a failure, it waits until the task may be repeated, which blocks all later
     * rules.
     */
    public Optional<Decision> attempt(Action.Task task, String because) {
        return attempt(task, because, memory);
    }

    public Optional<Decision> attempt(Action.Task task, String because, Memory next) {
        return attemptOrSkip(task, because, next).or(() -> awaitRetry(task.kind()));
    }

    /** Like {@link #attempt}, but returns empty during the retry delay after a failure, so that later rules can run. */
    public Optional<Decision> attemptOrSkip(Action.Task task, String because) {
        return attemptOrSkip(task, because, memory);
    }

    public Optional<Decision> attemptOrSkip(Action.Task task, String because, Memory next) {
        return backingOff(task.kind()) ? Optional.empty() : start(task, because + lastFailure(task.kind()), next);
    }

    /**
     * Returns a decision to wait if the task has failed and may not be retried yet. A rule uses this instead of {@link
     * #attempt} if it has further steps before it starts the task.
     */
    public Optional<Decision> awaitRetry(TaskKind kind) {
        return backingOff(kind)
                ? waitBecause(
                        "waiting before the next attempt: " + kind.description() + lastFailure(kind),
                        Duration.ofSeconds(1))
                : Optional.empty();
    }

    /** Returns the maximum interval between two lease renewals. */
    public Duration longestSleep() {
        return times().longestSleep(settings.loopWait(), settings.retryTimeout());
    }

    private Optional<Decision> decide(Action action, String because, Memory next, Duration atMost) {
        // justRenewed gives the other rules priority over the next lease renewal. Keep it set if they had no chance to
        // act in this cycle, because it only queried or awaited the members, or could not reach the DCS.
        boolean awaitsMembers = action instanceof Action.Wait && node.peers().pending();
        boolean rulesCouldNotAct = !cluster.reachable()
                || action instanceof Action.ProbeMembers
                || action instanceof Action.SendFailsafeRequests
                || awaitsMembers;
        boolean earlierRenewalCounts = rulesCouldNotAct && next.leader().justRenewed();
        boolean justRenewed = action instanceof Action.KeepLeadership || earlierRenewalCounts;
        Memory last = next.leader().justRenewed() == justRenewed
                ? next
                : next.with(next.leader().justRenewed(justRenewed));
        if (action instanceof Action.AcquireLeadership) {
            last = last.with(last.race().elected(true));
        }
        return Optional.of(new Decision(action, because, last, SleepCalculator.sleep(this, action, next, atMost), ""));
    }
}
