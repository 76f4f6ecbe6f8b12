package org.pgregent.core.decide;

import java.time.Duration;
import java.util.List;
import java.util.Optional;
import org.pgregent.core.model.ClusterView;
import org.pgregent.core.model.FailoverRequest;
import org.pgregent.core.model.HistoryEntry;
import org.pgregent.core.model.LeaseView;
import org.pgregent.core.model.Lsn;
import org.pgregent.core.model.MemberView;
import org.pgregent.core.model.NodeName;
import org.pgregent.core.model.NodeView;
import org.pgregent.core.model.Now;
import org.pgregent.core.model.PostgresView;
import org.pgregent.core.model.SafeTimes;
import org.pgregent.core.model.Settings;
import org.pgregent.core.model.SyncView;
import org.pgregent.core.model.TaskKind;
import org.pgregent.core.model.TaskView;
import org.pgregent.core.model.Timeline;
import org.pgregent.core.model.Upstream;
import org.pgregent.core.model.Versioned;
import org.pgregent.core.model.WriteRight;

/** The five inputs of a decision, with the predicates that let rules read as sentences. */
public record Situation(ClusterView cluster, NodeView node, Settings settings, Now now, Memory memory) {

    // --- who leads -------------------------------------------------------------------------------------------------

    public NodeName me() {
        return node.name();
    }

    /** The leader key names this node and hangs on its present lease, and that lease is not known to be lost. */
    public boolean iLead() {
        return cluster.reachable()
                && node.lease().isHeld()
                && !node.lease().lost()
                && cluster.leader()
                        .map(l -> l.name().equals(me())
                                && l.leaseId().equals(node.lease().id()))
                        .orElse(false);
    }

    /** The leader key names this node but hangs on another lease: a former process of this agent took it. */
    public boolean myFormerSelfLeads() {
        return namedOnAnotherLease()
                && (!memory.leader().everLed() || failsafe().leftTheKeyBehind(cluster));
    }

    /** The same, but this process has led itself: so another agent with the same name took the key. */
    public boolean namesakeLeads() {
        return namedOnAnotherLease() && !myFormerSelfLeads();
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

    /** The store does not answer, and this node led when it last did. */
    public boolean iLedBeforeTheOutage() {
        return !cluster.reachable()
                && memory.leader().lease().isPresent()
                && memory.leader().lease().equals(node.lease().id());
    }

    // --- the lease -------------------------------------------------------------------------------------------------

    public LeaseView lease() {
        return node.lease();
    }

    /** This node has a lease, and PostgreSQL need not stop yet: the stop margin before the lease's end has not begun. */
    public boolean leaseHasTime() {
        return !lease().lost() && !lease().writeRight().isOverAt(now.monotonicNanos());
    }

    /**
     * Until when PostgreSQL may take writes here. This node's lease counts while the store answers, and during an outage if this node led
     * before it.
     */
    public WriteRight writeRight() {
        boolean leaseCounts = !lease().lost() && (cluster.reachable() || iLedBeforeTheOutage());
        WriteRight byLease = leaseCounts ? lease().writeRight() : WriteRight.NONE;
        if (nobodyLeads() && node.guard().isArmed() && node.guard().endsBefore(byLease)) {
            // Without the leader key the guard gets no new deadline, however often the lease is renewed.
            byLease = new WriteRight(
                    byLease.source(), node.guard().deadlineNanos().orElseThrow(), byLease.times());
        }
        WriteRight adopted = adopted();
        WriteRight own = byLease.or(failsafe().right());
        return adopted.isOverAt(now.monotonicNanos()) ? own : own.or(adopted);
    }

    public FailsafeMemory failsafe() {
        return memory.fencing().failsafe();
    }

    /** PostgreSQL must be on its way down. */
    public boolean mayNotWrite() {
        return writeRight().isOverAt(now.monotonicNanos());
    }

    /** The margins that go with the lease, or with the one this node would get. */
    public SafeTimes times() {
        return lease().times().orElseGet(() -> SafeTimes.of(settings.ttl()));
    }

    /**
     * This agent found a running primary and does not lead yet. That primary may run until the guard's deadline is near, which a
     * former agent set. If no guard knows a deadline, it may run for one retry_timeout, and only while the store answers.
     */
    private WriteRight adopted() {
        boolean asked = node.guard().alive() || memory.fencing().guardTried().isPresent();
        if (memory.leader().everLed() || lease().lost()) {
            return WriteRight.NONE;
        }
        if (node.guard().isArmed() || asked && !cluster.reachable()) {
            return node.guard().writeRight(times());
        }
        return new WriteRight(
                WriteRight.Source.ADOPTED,
                memory.startedNanos()
                        + settings.retryTimeout().plus(times().stopMargin()).toNanos(),
                times());
    }

    /** The guard has confirmed a deadline within this lease, and it is not reached yet. */
    public boolean guardCovers() {
        return node.guard().covers(lease().writeRight(), now.monotonicNanos());
    }

    // --- this node -------------------------------------------------------------------------------------------------

    public PostgresView postgres() {
        return node.postgres();
    }

    /** PostgreSQL runs as a leader's does: it is primary. In a standby cluster the leader would be a standby, too. */
    public boolean isInLeadersRole() {
        return postgres().isPrimary();
    }

    /** Where this node's WAL ends. */
    public Optional<PromotionMemory.Place> place() {
        return PromotionMemory.Place.of(
                postgres().wal().timeline(), postgres().wal().position());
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

    /** The last attempt of this kind failed, and it is too early for the next. */
    public boolean backingOff(TaskKind kind) {
        return memory.failure(kind)
                .map(f -> !now.isAtOrAfter(f.notBeforeNanos()))
                .orElse(false);
    }

    /** The task that ended since the last decision. */
    Optional<TaskView> justEnded() {
        return node.task().filter(t -> !t.isRunning() && t.id() > memory.tasks().lastEnded());
    }

    /** Such as {@code " (last attempt failed: …)"}, or nothing. */
    public String lastFailure(TaskKind kind) {
        return memory.failure(kind)
                .map(f -> " (attempt " + f.times() + " failed: " + f.why() + ")")
                .orElse("");
    }

    /** The cluster went on with a later timeline than this node's. */
    public boolean behindTheClusterTimeline() {
        Optional<Timeline> mine = postgres().wal().timeline();
        return mine.isPresent()
                && cluster.timeline().isPresent()
                && mine.get().isBefore(cluster.timeline().get());
    }

    /**
     * Where the cluster's timeline began, if this node's timeline has the same number but began elsewhere. A number can be used twice
     * after the DCS has lost its data.
     */
    public Optional<Lsn> switchPointOfTwin() {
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

    // --- the others ------------------------------------------------------------------------------------------------

    /** The key sync, if it says which nodes may lead. */
    public Optional<SyncView> sync() {
        return cluster.bindingSync(settings);
    }

    /** Synchronous replication is not active, or this node is in the key sync. */
    public boolean syncAdmits(NodeName name) {
        return sync().map(key -> key.isMember(name)).orElse(true);
    }

    public Optional<MemberView> leaderMember() {
        return anotherLeads() ? cluster.leaderMember() : Optional.empty();
    }

    /** Others can read in this node's member key that it is primary, or may become primary. */
    public boolean isOnRecordAsPrimary() {
        return cluster.member(me())
                .filter(m -> m.mayBecomePrimary() || m.saysPrimary() && !m.saysDown())
                .isPresent();
    }

    /**
     * PostgreSQL is not started as primary before this node's member key says so. Example: n2 leads, and its PostgreSQL crashed. A person deletes
     * the leader key while n2 starts it again, and n3 takes the key. Only the member key tells n3 that n2 may write.
     *
     * @return empty if the member key says so
     */
    public Optional<Decision> announceStart(Memory next) {
        return isOnRecordAsPrimary()
                ? Optional.empty()
                : then(
                        new Action.Wait(),
                        "not starting as primary before this node's member key says so",
                        next.with(next.promotion().announcing()));
    }

    /** The leader's PostgreSQL runs as primary, by its own account. */
    public boolean leaderIsUp() {
        return leaderMember().map(m -> m.isRunning() && m.saysPrimary()).orElse(false);
    }

    /**
     * Where this node should stream from: the member named by replicatefrom if it is there, else the leader; empty with nostream.
     */
    public Optional<Upstream> wantedUpstream() {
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

    /** By the cluster's record this timeline began with the promotion of another node. */
    public boolean timelineBegunByAnother(Timeline timeline) {
        return cluster.history().stream()
                .flatMap(history -> history.value().stream())
                .filter(entry -> entry.timeline().number() + 1 == timeline.number())
                .flatMap(entry -> entry.newLeader().stream())
                .anyMatch(begunBy -> !begunBy.equals(node.name().value()));
    }

    /** The cluster's present timeline began, by its record, with the promotion of another node. */
    public boolean anotherBeganThePresentTimeline() {
        return cluster.timeline().map(this::timelineBegunByAnother).orElse(false);
    }

    public Optional<RecoveryMemory.Rival> rival() {
        return leaderMember().map(m -> new RecoveryMemory.Rival(m.name(), m.timeline()));
    }

    // --- what a person asked for ------------------------------------------------------------------------------------

    /** What the failover key asks for, if anything. */
    public Optional<Versioned<FailoverRequest>> request() {
        return cluster.reachable() ? cluster.failover().filter(r -> !r.value().isEmpty()) : Optional.empty();
    }

    /** The same, if it is to be done now: a leader takes the time out of a scheduled one when that has come. */
    public Optional<Versioned<FailoverRequest>> order() {
        return request().filter(r -> r.value().scheduledAt().isEmpty());
    }

    /** A person named this node as the next leader. */
    public boolean isAskedToLead() {
        return order().map(r -> r.value().names(me())).orElse(false);
    }

    /** A person ordered a failover to this node, and accepts the loss of commits that it lacks. */
    public boolean isForcedToLead() {
        return order().map(r -> r.value().names(me()) && !r.value().isSwitchover())
                .orElse(false);
    }

    /** A person named this node, or it took the key in a switchover without a named candidate. */
    public boolean leadsByOrder() {
        return isAskedToLead()
                || order().map(Versioned::version)
                        .filter(version -> memory.race().tookFor().equals(Optional.of(version)))
                        .isPresent();
    }

    public boolean isHandingOver(HandoverMemory.Phase phase) {
        return memory.handover().progress().map(h -> h.phase() == phase).orElse(false);
    }

    /** In pause a primary runs without a guard. But until a node has become primary, the guard covers it in pause, too. */
    public boolean guardedInPause() {
        if (!paused() || postgres().isPrimary()) {
            return false;
        }
        boolean becoming = node.promotionAsked() && !postgres().isStopped()
                || node.runningTask().map(t -> t.kind().makesWritable()).orElse(false);
        // Also while the store does not answer: then only the guard could stop it.
        return becoming || iLead() && (leadsByOrder() || isHandingOver(HandoverMemory.Phase.TAKE_BACK));
    }

    /** This node gives up the lead and stands back for one ttl, so that another node can take it. */
    public Memory lettingOthersRace() {
        return memory.with(
                memory.race().noRaceUntil(now.monotonicNanos() + settings.ttl().toNanos()));
    }

    // --- how to say it ---------------------------------------------------------------------------------------------

    /** Does this, then looks again at once. */
    public Optional<Decision> then(Action action, String because) {
        return decide(action, because, memory, Duration.ZERO);
    }

    public Optional<Decision> then(Action action, String because, Memory next) {
        return decide(action, because, next, Duration.ZERO);
    }

    /** Does nothing until something wakes the loop, or a pass is due. */
    public Optional<Decision> waitBecause(String because) {
        return decide(new Action.Wait(), because, memory, settings.loopWait());
    }

    public Optional<Decision> waitBecause(String because, Duration atMost) {
        return decide(new Action.Wait(), because, memory, atMost);
    }

    /** Does nothing but remember, until something wakes the loop or this time is over. */
    public Optional<Decision> thenSoon(String because, Memory next, Duration atMost) {
        return decide(new Action.Wait(), because, next, atMost);
    }

    /** Does this, then looks again when something wakes the loop, or a pass is due. */
    public Optional<Decision> thenSleep(Action action, String because, Memory next) {
        return decide(action, because, next, settings.loopWait());
    }

    /** Starts long work; its end wakes the loop. */
    public Optional<Decision> start(Action.Task task, String because) {
        return decide(task, because, memory, Duration.ofSeconds(1));
    }

    public Optional<Decision> start(Action.Task task, String because, Memory next) {
        return decide(task, because, next, Duration.ofSeconds(1));
    }

    /** Between two renewals of the lease. */
    public Duration longestSleep() {
        return times().longestSleep(settings.loopWait(), settings.retryTimeout());
    }

    private Optional<Decision> decide(Action action, String because, Memory next, Duration atMost) {
        // A renewal is followed by a turn for the other rules. Asking the members is only the first half of a turn,
        // and a cycle without the DCS is none, because those rules cannot act in it.
        boolean noTurn = !cluster.reachable()
                || action instanceof Action.AskPeers
                || action instanceof Action.AskFailsafe
                || action instanceof Action.Wait && node.peers().pending();
        boolean kept = action instanceof Action.KeepLeadership
                || noTurn && next.leader().keptLast();
        Memory last = next.leader().keptLast() == kept
                ? next
                : next.with(next.leader().keptLast(kept));
        return Optional.of(new Decision(action, because, last, Pace.sleep(this, action, next, atMost), ""));
    }
}
