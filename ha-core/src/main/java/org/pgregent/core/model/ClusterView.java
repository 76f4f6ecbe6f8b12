package org.pgregent.core.model;

import static java.util.Objects.requireNonNull;

import java.util.Comparator;
import java.util.List;
import java.util.Optional;
import java.util.stream.Stream;

/**
 * What the store says.
 *
 * @param reachable false: the store did not answer, and the rest is what it said last
 * @param readNanos before the read was sent; nothing here is older
 * @param trouble why it did not answer
 * @param initialize the system identifier, or an empty text while a node makes the cluster
 * @param failover what a person asked for, if anything was ever asked for
 * @param history empty when the key is missing
 */
public record ClusterView(
        boolean reachable,
        long readNanos,
        Optional<String> trouble,
        Optional<Versioned<String>> initialize,
        Optional<Versioned<DynamicConfig>> config,
        Optional<LeaderView> leader,
        List<MemberView> members,
        Optional<Versioned<StatusView>> status,
        Optional<Versioned<FailoverRequest>> failover,
        Optional<Versioned<SyncView>> sync,
        Optional<Versioned<FailsafeMap>> failsafe,
        Optional<Versioned<List<HistoryEntry>>> history) {

    /** Nothing was ever read. */
    public static final ClusterView UNKNOWN = new ClusterView(
            false,
            0,
            Optional.of("the store has not been read yet"),
            Optional.empty(),
            Optional.empty(),
            Optional.empty(),
            List.of(),
            Optional.empty(),
            Optional.empty(),
            Optional.empty(),
            Optional.empty(),
            Optional.empty());

    /** @param leaseId the lease the leader key hangs on */
    public record LeaderView(NodeName name, Optional<String> leaseId, String version) {}

    public ClusterView {
        requireNonNull(initialize, "initialize");
        members = List.copyOf(members);
    }

    /** The same view, no longer fresh. */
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
                history);
    }

    public Optional<MemberView> member(NodeName name) {
        return members.stream().filter(m -> m.name().equals(name)).findFirst();
    }

    /** The member that these tags name in replicatefrom, unless the tags form a circle: then no WAL would reach any of its members. */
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

    /** Empty if the key is missing. */
    public FailsafeMap failsafeMap() {
        return failsafe.map(Versioned::value).orElse(FailsafeMap.EMPTY);
    }

    /** The failsafe key names this node, or is missing or empty. */
    public boolean failsafeAdmits(NodeName name) {
        return failsafeMap().admits(name);
    }

    public Optional<MemberView> leaderMember() {
        return leader.flatMap(l -> member(l.name()));
    }

    /** The primary that this node follows, if it is there and no member in this store: then it may be one in another store. */
    public Optional<Upstream> outsideUpstream(NodeView node) {
        PostgresView pg = node.postgres();
        boolean answered = node.task()
                .filter(t -> t.kind() == TaskKind.ASK_UPSTREAM && t.phase() == TaskView.Phase.DONE)
                .isPresent();
        return pg.upstream()
                .filter(u -> !pg.isPrimary() && (pg.isStreaming() || answered))
                .filter(u -> !isMember(u));
    }

    public boolean isMember(Upstream upstream) {
        return members.stream()
                .flatMap(m -> m.asUpstream().stream())
                .anyMatch(m -> m.host().equals(upstream.host()) && m.port() == upstream.port());
    }

    /** The cluster's system identifier, once it has one. */
    public Optional<SystemId> systemId() {
        return initialize.map(Versioned::value).filter(SystemId::isValid).map(SystemId::new);
    }

    /** Not one key of a living cluster: a new one, or a store that lost its data. */
    public boolean isBlank() {
        return initialize.isEmpty() && leader.isEmpty() && config.isEmpty() && status.isEmpty() && history.isEmpty();
    }

    /** The timeline after the last switch that is on record. */
    public Optional<Timeline> timeline() {
        return history.map(h -> h.value().isEmpty()
                ? new Timeline(1)
                : new Timeline(h.value().get(h.value().size() - 1).timeline().number() + 1));
    }

    /** The last number that is on record as taken, also by a promotion of which nothing else is known. */
    public Optional<Timeline> lastTimelineTaken() {
        return Stream.of(timeline(), status.flatMap(s -> s.value().timeline()))
                .flatMap(Optional::stream)
                .max(Comparator.naturalOrder());
    }

    public Optional<Lsn> optime() {
        return status.flatMap(s -> s.value().optime());
    }

    /** The key sync, if it names a leader. */
    public Optional<SyncView> activeSync() {
        return sync.map(Versioned::value).filter(key -> key.leader().isPresent());
    }

    /** The key sync, if elections obey it: synchronous mode is asked for, and active. */
    public Optional<SyncView> bindingSync(Settings settings) {
        return settings.sync().isOn() ? activeSync() : Optional.empty();
    }

    /** As the config key has it. */
    public SyncSettings.Mode syncMode() {
        return config.map(Versioned::value).map(SyncSettings.Mode::of).orElse(SyncSettings.Mode.OFF);
    }
}
