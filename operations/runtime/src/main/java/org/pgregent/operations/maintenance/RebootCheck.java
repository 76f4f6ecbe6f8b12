package org.pgregent.operations.maintenance;

import static org.pgregent.operations.maintenance.Waiting.require;

import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.TreeSet;
import java.util.stream.Stream;
import org.pgregent.admin.model.MaintenanceStart;
import org.pgregent.admin.model.RefusedException;
import org.pgregent.core.model.ClusterView;
import org.pgregent.core.model.MaintenanceMarks;
import org.pgregent.core.model.MemberView;
import org.pgregent.core.model.NodeName;
import org.pgregent.core.model.Settings;
import org.pgregent.core.model.SyncView;
import org.pgregent.core.model.Tags;

/**
 * Decides whether the cluster can do without a machine, in addition to those that are already in maintenance. It does
 * no I/O.
 */
record RebootCheck(ClusterView cluster, Settings settings, MaintenanceStart request) {

    /** Throws if the machine must not be taken out of service. */
    void requireDispensable(DcsServers servers) throws RefusedException {
        require(
                !settings.paused(),
                "the cluster is paused, so PostgreSQL would not start after a reboot: run 'regentctl resume' first");
        require(cluster.leaderMember().filter(MemberView::isRunning).isPresent(), "the cluster has no running leader");
        require(
                !cluster.isLeader(node())
                        || staying().anyMatch(member -> !member.tags().noFailover()),
                "no standby could take over from " + node() + ": add or repair one, or end its maintenance");
        String without = "without " + String.join(" and ", leaving());
        require(
                request.acceptQuorumLoss() || !servers.loseQuorumWithout(leaving()),
                without
                        + ", the DCS has no majority, and writes would stop:"
                        + " bring the other machines into service first, or add --accept-quorum-loss");
        require(
                request.acceptNoSynchronousStandby() || !costsLastSynchronousStandby(),
                without + ", there is no synchronous standby, and commits would "
                        + (settings.sync().strict() ? "wait" : "exist only on the primary")
                        + ": bring another standby into service first, or add --accept-no-synchronous-standby");
    }

    /** Throws until neither clients nor commits depend on the marked machine. */
    void requireReleased() throws RefusedException {
        require(!cluster.isLeader(node()), node() + " is the leader");
        require(
                cluster.member(node())
                        .map(member -> member.tags().inMaintenance())
                        .orElse(true),
                node() + " has not seen its mark");
        Optional<SyncView> sync = cluster.bindingSync(settings);
        if (sync.isEmpty()) {
            return;
        }
        List<NodeName> replacements = staying()
                .filter(member -> !cluster.isLeader(member.name()) && isPreferredForCommits(member))
                .map(MemberView::name)
                .toList();
        require(
                replacements.isEmpty() || replacements.stream().anyMatch(sync.get()::isVoter),
                "no other standby is synchronous yet");
        require(replacements.isEmpty() || !sync.get().isVoter(node()), node() + " is still a synchronous standby");
    }

    /** Throws while the leader is still about to make this member a synchronous standby. */
    static void requireSynchronousIfWanted(MemberView member, ClusterView cluster, Settings settings)
            throws RefusedException {
        Optional<SyncView> sync = cluster.bindingSync(settings);
        if (sync.isPresent() && isPreferredForCommits(member)) {
            boolean isWanted = settings.sync().isQuorum()
                    || sync.get().voters().size() < settings.sync().nodeCount();
            require(
                    !isWanted || sync.get().isMember(member.name()),
                    member.name() + " is not a synchronous standby yet");
        }
    }

    /** Whether the leader makes this member synchronous rather than one in maintenance. */
    private static boolean isPreferredForCommits(MemberView member) {
        Tags tags = member.tags();
        return streams(member)
                && !tags.noSync()
                && !tags.noFailover()
                && tags.replicateFrom().isEmpty();
    }

    static boolean streams(MemberView member) {
        return member.isRunning() && member.replicationState().equals(Optional.of("streaming"));
    }

    private boolean costsLastSynchronousStandby() {
        // One of the members that stay is the primary.
        boolean standbyRemains = staying().filter(this::holdsCommits).count() >= 2;
        return settings.sync().isOn()
                && !standbyRemains
                && cluster.member(node()).filter(this::holdsCommits).isPresent();
    }

    private boolean holdsCommits(MemberView member) {
        boolean mayBeSynchronous = streams(member) && !member.tags().noSync() && !cascades(member);
        return cluster.isLeader(member.name()) || mayBeSynchronous;
    }

    /** After a switchover, the upstream may be the primary. The check is repeated then. */
    private boolean cascades(MemberView member) {
        return !cluster.isLeader(node())
                && !cluster.cascadeAbove(member.name(), member.tags()).isEmpty();
    }

    private Stream<MemberView> staying() {
        return cluster.members().stream()
                .filter(member -> !leaving().contains(member.name().value()))
                .filter(member -> cluster.isLeader(member.name()) || streams(member));
    }

    private Set<String> leaving() {
        Set<String> names =
                new TreeSet<>(MaintenanceMarks.in(cluster).machines().keySet());
        names.add(request.node());
        return names;
    }

    private NodeName node() {
        return NodeName.describing(request.node());
    }
}
