package org.pgregent.core.model;

import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeSet;
import java.util.stream.Stream;
import org.pgregent.core.model.Floors.Floor;
import org.pgregent.core.model.PostgresView.HistoryLine;

/**
 * A snapshot of the cluster's keys in the DCS.
 *
 * @param reachable false if the DCS did not respond; the other fields are then from the last successful read
 * @param readNanos the time just before the read was sent, so the data is at least that recent
 * @param initialize the system identifier, or an empty string while a node bootstraps the cluster
 * @param evidence what this node knows beyond the keys
 * @param outdated whether the evidence shows that the DCS has returned to an earlier state; see {@link #correctedBy}
 */
public record ClusterView(
        boolean reachable,
        long readNanos,
        Optional<String> error,
        Optional<Versioned<String>> initialize,
        Optional<Versioned<DynamicConfig>> config,
        Optional<LeaderView> leader,
        List<MemberView> members,
        Optional<Versioned<StatusView>> status,
        Optional<Versioned<FailoverRequest>> failover,
        Optional<Versioned<SyncView>> sync,
        Optional<Versioned<FailsafeMap>> failsafe,
        Optional<Versioned<List<HistoryEntry>>> history,
        Optional<Versioned<DrainKey>> drain,
        Optional<Versioned<GenerationKey>> generationKey,
        Evidence evidence,
        boolean outdated) {

    public static final ClusterView UNKNOWN = new ClusterView(
            false,
            0,
            Optional.of("the DCS has not been read yet"),
            Optional.empty(),
            Optional.empty(),
            Optional.empty(),
            List.of(),
            Optional.empty(),
            Optional.empty(),
            Optional.empty(),
            Optional.empty(),
            Optional.empty(),
            Optional.empty(),
            Optional.empty(),
            Evidence.NONE,
            false);

    public record LeaderView(NodeName name, Optional<String> leaseId, String version) {}

    public ClusterView {
        members = List.copyOf(members);
    }

    public ClusterView unreachable(String why) {
        return new ClusterView(
                false,
                readNanos,
                Optional.of(why),
                initialize,
                config,
                leader,
                members,
                status,
                failover,
                sync,
                failsafe,
                history,
                drain,
                generationKey,
                evidence,
                outdated);
    }

    /**
     * Returns this view, corrected by what the node has saved. If the {@link Floors} in the DCS are lower than the
     * saved ones, the DCS has lost data, and the saved floors replace those in /status. The /sync key is then trusted
     * only if this node is a primary, which will correct the key, or if it leads and the key names it alone.
     */
    public ClusterView correctedBy(Evidence saved, NodeView node) {
        List<MemberView> current = generation()
                .map(now -> members.stream().map(member -> member.seenIn(now)).toList())
                .orElse(members);
        // Include the floors that the other members publish. If this node was restored from a snapshot together with
        // the DCS, its own saved floors are just as outdated as the DCS.
        Floors known = current.stream()
                .filter(member ->
                        !member.name().equals(node.name()) && !node.postgres().isPrimary())
                .map(MemberView::savedFloors)
                .reduce(saved.floors(), Floors::plus);
        boolean lower = isBehind(known);
        boolean leadsAlone = isLeader(node.name()) && activeSync().equals(Optional.of(SyncView.alone(node.name())));
        boolean trusted = !lower || node.postgres().isPrimary() || leadsAlone;
        return new ClusterView(
                reachable,
                readNanos,
                error,
                initialize,
                config,
                leader,
                current,
                lower
                        ? status.map(key -> new Versioned<>(
                                key.value().with(known, systemId(), known.last().map(Floor::written)), key.version()))
                        : status,
                failover,
                trusted ? sync : sync.map(key -> new Versioned<>(SyncView.of(Map.of()), key.version())),
                failsafe,
                history,
                drain,
                generationKey,
                saved,
                lower);
    }

    /** Whether the /status key shows an earlier position of the primary than these floors do. */
    public boolean isBehind(Floors known) {
        // In the COMMITTED stage of a restore or an upgrade, some keys still describe the old data and others the new
        // data, so the positions cannot be compared.
        return change().stage() != GenerationKey.Stage.COMMITTED
                && known.last()
                        .flatMap(last -> primaryEnd().filter(last.primaryEnd()::isAheadOf))
                        .isPresent();
    }

    /**
     * Returns the last WAL position that a primary has published. If that primary ran under Patroni, the timeline is
     * taken from the /history key, because Patroni does not write it to /status.
     */
    public Optional<WalEnd> primaryEnd() {
        return wasLedWithoutFloors() && !lastLeaderWasStandby() && !isStandbyCluster()
                ? optime().map(lsn -> new WalEnd(timelineOfHistory().orElse(new Timeline(1)), lsn))
                : floors().flatMap(Floors::last).map(Floor::primaryEnd);
    }

    /** Returns the floors, unless the /status key is missing or its last writer does not maintain them. */
    public Optional<Floors> floors() {
        return status.flatMap(key -> key.value().floors(systemId()));
    }

    /**
     * Whether the last leader published no {@link Floors}, because it was Patroni or a standby leader. Any loss of
     * commits in such a leader's promotion is treated as accepted.
     */
    public boolean wasLedWithoutFloors() {
        return optime().isPresent() && floors().isEmpty();
    }

    /** Returns the WAL position that a node must have reached to become the primary in synchronous mode. */
    public Optional<WalEnd> floor(Settings settings) {
        // Ignore the floors if the cluster is on a later timeline than the /status key knows of. Patroni may have
        // promoted a node that failed before it wrote that key.
        Timeline ours = status.flatMap(key -> key.value().timeline()).orElse(new Timeline(1));
        return floors().filter(floors -> settings.sync().isOn()
                        && floors.last()
                                .flatMap(last -> timeline()
                                        .filter(last.timeline()::isBefore)
                                        .filter(ours::isBefore))
                                .isEmpty())
                .flatMap(Floors::synchronous);
    }

    /**
     * Whether the DCS has lost the /status key or its latest value, and with it perhaps the name of the last leader.
     */
    public boolean mayHaveLostData() {
        return status.isEmpty() || outdated;
    }

    /**
     * Returns the entry of the /history key for the end of this timeline, which a new primary may not have written yet.
     */
    public List<HistoryLine> historyOf(Timeline timeline) {
        return history.stream()
                .flatMap(key -> key.value().stream())
                .filter(entry -> entry.timeline().equals(timeline))
                .map(entry -> new HistoryLine(entry.timeline(), entry.switchPoint(), entry.reason()))
                .toList();
    }

    public Optional<MemberView> member(NodeName name) {
        return members.stream().filter(m -> m.name().equals(name)).findFirst();
    }

    /** Returns the node's replicatefrom tag, or empty if the tags form a loop in which no member would get WAL. */
    public Optional<String> replicateFrom(NodeName name, Tags tags) {
        Optional<String> next = tags.replicateFrom();
        for (int steps = 0; steps <= members.size(); steps++) {
            if (next.equals(Optional.of(name.value()))) {
                return Optional.empty();
            }
            next = next.flatMap(upstream -> members.stream()
                            .filter(m -> m.name().value().equals(upstream))
                            .findFirst())
                    .filter(m -> !leaderMember().equals(Optional.of(m)))
                    .flatMap(m -> m.tags().replicateFrom());
        }
        return tags.replicateFrom();
    }

    /** Returns the standbys through which WAL reaches this node, nearest first. Empty if it streams from the leader. */
    public List<MemberView> cascadeAbove(NodeName name, Tags tags) {
        List<MemberView> above = new ArrayList<>();
        Optional<MemberView> next = replicateFrom(name, tags).flatMap(this::runningStandby);
        while (next.isPresent() && !above.contains(next.get())) {
            above.add(next.get());
            next = replicateFrom(next.get().name(), next.get().tags()).flatMap(this::runningStandby);
        }
        return above;
    }

    private Optional<MemberView> runningStandby(String name) {
        return members.stream()
                .filter(m -> m.name().value().equals(name) && m.isRunning() && !isLeader(m.name()))
                .findFirst();
    }

    /** Whether the leader key names this node, on whichever lease. */
    public boolean isLeader(NodeName name) {
        return leader.filter(key -> key.name().equals(name)).isPresent();
    }

    /**
     * A member key expires with its agent, so an absent member is known only by the name of the slot that is kept for
     * it.
     */
    public Set<String> absentMembers() {
        Set<String> slots = new TreeSet<>();
        status.ifPresent(key -> slots.addAll(key.value().retainSlots()));
        members.forEach(member -> slots.remove(member.name().slotName()));
        return slots;
    }

    /** Returns the content of the /config key, which is empty if the key is missing. */
    public DynamicConfig dynamicConfig() {
        return config.map(Versioned::value).orElse(new DynamicConfig(Map.of()));
    }

    public boolean isStandbyCluster() {
        return config.flatMap(key -> StandbyCluster.of(key.value())).isPresent();
    }

    /** Whether the cluster has had a standby leader since a primary last updated the /history key. */
    public boolean lastLeaderWasStandby() {
        return status.map(key -> key.value().fields().get(StatusView.STANDBY_LEADER))
                .filter(value -> value.toString().equals(standbyLeaderField()))
                .isPresent();
    }

    /**
     * Whether this timeline began at the source, after the last primary of this standby cluster had written /status.
     */
    public boolean isLaterThanLastPrimary(Timeline timeline) {
        return isStandbyCluster()
                && !lastLeaderWasStandby()
                && highestReservedTimeline().orElse(new Timeline(1)).isBefore(timeline);
    }

    /** Returns the value that a standby leader writes to {@link StatusView#STANDBY_LEADER}. */
    public String standbyLeaderField() {
        return "after-timeline-" + recordedTimeline().map(Timeline::number).orElse(1L);
    }

    public FailsafeMap failsafeMap() {
        return failsafe.map(Versioned::value).orElse(FailsafeMap.EMPTY);
    }

    public boolean failsafeAdmits(NodeName name) {
        return failsafeMap().admits(name);
    }

    public Optional<MemberView> leaderMember() {
        return leader.flatMap(l -> member(l.name()));
    }

    /** Returns this node's upstream if it is alive but not a member. It may be a primary that uses another DCS. */
    public Optional<Upstream> outsideUpstream(NodeView node) {
        PostgresView pg = node.postgres();
        boolean answered = node.task()
                .filter(t -> t.kind() == TaskKind.PROBE_UPSTREAM && t.phase() == TaskView.Phase.DONE)
                .isPresent();
        return pg.upstream()
                .filter(u -> !pg.isPrimary() && (pg.isStreaming() || answered))
                .filter(u -> !isMember(u) && !isStandbyCluster());
    }

    public boolean isMember(Upstream upstream) {
        return members.stream().flatMap(m -> m.asUpstream().stream()).anyMatch(upstream::hasAddressOf);
    }

    public Optional<SystemId> systemId() {
        return initialize.map(Versioned::value).filter(SystemId::isValid).map(SystemId::new);
    }

    /** Whether the DCS has no keys of an existing cluster: the cluster is new, or the DCS lost its data. */
    public boolean isBlank() {
        return initialize.isEmpty() && hasNoKeysOfALeader();
    }

    /** After the DCS has lost its data, this stays true when a member has written the /initialize key again. */
    public boolean hasNoKeysOfALeader() {
        return leader.isEmpty() && config.isEmpty() && status.isEmpty() && history.isEmpty();
    }

    /**
     * Returns the cluster's current timeline according to the /history key. A standby cluster gets its timelines from
     * its source, so the key says nothing about them until the first primary has written it again.
     */
    public Optional<Timeline> timeline() {
        return isStandbyCluster() || lastLeaderWasStandby() ? Optional.empty() : recordedTimeline();
    }

    private Optional<Timeline> recordedTimeline() {
        Optional<Timeline> known =
                floors().filter(any -> outdated).flatMap(Floors::last).map(Floor::timeline);
        return Stream.concat(timelineOfHistory().stream(), known.stream()).max(Comparator.naturalOrder());
    }

    private Optional<Timeline> timelineOfHistory() {
        return history.map(h -> h.value().isEmpty()
                ? new Timeline(1)
                : new Timeline(h.value().get(h.value().size() - 1).timeline().number() + 1));
    }

    /** Returns the highest timeline in /history or reserved in /status, even by an unfinished promotion. */
    public Optional<Timeline> highestReservedTimeline() {
        return Stream.of(recordedTimeline(), status.flatMap(s -> s.value().timeline()))
                .flatMap(Optional::stream)
                .max(Comparator.naturalOrder());
    }

    public Optional<Lsn> optime() {
        return status.flatMap(s -> s.value().optime());
    }

    public Optional<SyncView> activeSync() {
        return sync.map(Versioned::value).filter(key -> key.leader().isPresent());
    }

    /** Returns the /sync key if it restricts elections: synchronous_mode is on, and the key names a leader. */
    public Optional<SyncView> bindingSync(Settings settings) {
        return settings.sync().isOn() ? activeSync() : Optional.empty();
    }

    public SyncSettings.Mode syncMode() {
        return config.map(Versioned::value).map(SyncSettings.Mode::of).orElse(SyncSettings.Mode.OFF);
    }

    public GenerationKey change() {
        return generationKey.map(Versioned::value).orElse(GenerationKey.NONE);
    }

    /**
     * Returns the generation that a restore or an upgrade has begun, unless an operator has put another database in its
     * place.
     */
    public Optional<Generation> generation() {
        return change().generation()
                .filter(last -> change().stage() == GenerationKey.Stage.COMMITTED
                        || (!isStandbyCluster()
                                && systemId().map(last.system()::equals).orElse(true)));
    }
}
