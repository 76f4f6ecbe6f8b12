package org.pgregent.operations.generation;

import java.util.Comparator;
import java.util.List;
import java.util.Optional;
import java.util.function.ToLongFunction;
import org.pgregent.admin.model.Problem.Reason;
import org.pgregent.admin.model.RefusedException;
import org.pgregent.core.model.ClusterView;
import org.pgregent.core.model.GenerationKey;
import org.pgregent.core.model.GenerationKey.Stage;
import org.pgregent.core.model.GenerationRequest.Kind;
import org.pgregent.core.model.Lsn;
import org.pgregent.core.model.MaintenanceMarks;
import org.pgregent.core.model.MemberView;
import org.pgregent.core.model.NodeName;
import org.pgregent.core.model.NodeView;
import org.pgregent.core.model.PostgresView;
import org.pgregent.core.model.Settings;
import org.pgregent.core.model.SyncView;
import org.pgregent.core.model.Versioned;
import org.pgregent.operations.dispatch.ClusterAccess;

/**
 * Says whether the state of the cluster permits a restore, an upgrade, or one of the steps after it. Each check runs
 * for the plan, and again for its confirmation. It does no I/O.
 *
 * @param node the member that is asked
 */
record Admission(ClusterView cluster, Settings settings, NodeView node) {
    private static final String WAITS =
            "another restore is waiting: run 'regentctl restore --replace-cluster' or '--cancel' first";

    static Admission of(ClusterAccess access, ClusterView cluster) throws RefusedException {
        return new Admission(
                cluster, access.settingsOf(cluster), access.lastCycle().node());
    }

    Optional<NodeName> primary() {
        return cluster.leaderMember()
                .filter(leader -> leader.isRunning() && leader.reportsPrimary())
                .map(MemberView::name);
    }

    void ofRestore() throws RefusedException {
        ofAnyChange(Kind.RESTORE);
    }

    /** Checks that this node may overwrite its data. */
    void ofOverwriting(boolean lastCopy) throws RefusedException {
        ofRestore();
        require(key().stage() != Stage.WAITING || key().restoresInPlaceOn(node.name()), WAITS);
        require(
                settings.sync().isOn() || node.postgres().sync().names().isEmpty(),
                "your own synchronous_standby_names may need " + node.name() + ": remove that setting for now");
        List<MemberView> members = latestLast(cluster);
        require(
                members.size() == 1 || !members.get(members.size() - 1).name().equals(node.name()),
                node.name() + " has the latest commits, so it stays untouched: name a standby with --member");
        requireAbleToLeadAlone();
        require(
                lastCopy || !mayBeLastCopy(),
                "no other node runs as the primary, so " + node.name()
                        + " may have the last copy of the data. To overwrite it anyway,"
                        + " add --overwrite-last-copy. If the restore then fails, that data is lost");
    }

    boolean mayBeLastCopy() {
        boolean isOverwritten = node.generation()
                        .work()
                        .filter(work -> work.step().isOfInPlaceRestore())
                        .isPresent()
                && node.postgres().dataDir() != PostgresView.DataDir.PRESENT;
        return !isOverwritten
                && primary().filter(name -> !name.equals(node.name())).isEmpty();
    }

    /**
     * Orders the members so that the one most likely to have the latest commits is last. All agents find the same
     * order.
     */
    static List<MemberView> latestLast(ClusterView cluster) {
        Optional<SyncView> sync = cluster.sync().map(Versioned::value);
        // The positions of streaming standbys change all the time. A stopped server's is unknown, so it may be the
        // highest.
        ToLongFunction<MemberView> position = member -> cluster.leader().isPresent()
                ? 0
                : member.position().map(Lsn::bytes).orElse(Long.MAX_VALUE);
        Comparator<MemberView> order = Comparator.comparing((MemberView member) -> cluster.isLeader(member.name()))
                .thenComparing(member -> !member.restoresInPlace())
                .thenComparing(MemberView::hasData)
                .thenComparing(member -> sync.flatMap(SyncView::leader)
                        .equals(Optional.of(member.name().value())))
                .thenComparing(MemberView::reportsPrimary)
                .thenComparing(member -> sync.isPresent() && sync.get().isVoter(member.name()))
                .thenComparingLong(position)
                .thenComparing(MemberView::name);
        return cluster.members().stream().sorted(order).toList();
    }

    void ofUpgrade() throws RefusedException {
        ofAnyChange(Kind.UPGRADE);
        Optional<String> marked = MaintenanceMarks.in(cluster).obstacle();
        require(marked.isEmpty(), marked.orElse(""));
        require(
                primary().equals(Optional.of(node.name())),
                node.name() + " is not running as the primary: see 'regentctl health'");
    }

    /** @param inPlace the members that get the new data without being cloned */
    void ofUpgrade(List<NodeName> inPlace, Optional<NodeName> hold) throws RefusedException {
        ofUpgrade();
        List<MemberView> standbys = cluster.members().stream()
                .filter(member ->
                        inPlace.contains(member.name()) && !member.name().equals(node.name()))
                .toList();
        List<NodeName> synchronous = standbys.stream()
                .filter(member -> !member.tags().noSync() && !member.tags().noStream())
                .map(MemberView::name)
                .toList();
        boolean strict = settings.sync().strict();
        require(
                !strict || !synchronous.isEmpty(),
                "with synchronous_mode_strict, commits would wait until a standby is cloned: see 'regentctl health'");
        if (hold.isEmpty()) {
            return;
        }
        NodeName held = hold.get();
        require(
                standbys.stream()
                        .anyMatch(member ->
                                member.name().equals(held) && !member.tags().noFailover()),
                held + " is not a standby that streams without a delay and may be promoted: name another with --hold");
        require(
                settings.sync().isOn() || node.postgres().sync().names().isEmpty(),
                "your own synchronous_standby_names may need the held standby: add --no-hold");
        require(
                settings.useSlots(),
                "without postgresql.use_slots, nothing retains the WAL for a held standby: add --no-hold");
        require(
                !strict || !synchronous.equals(List.of(held)),
                "with synchronous_mode_strict, commits would wait for the held standby: add --no-hold");
    }

    /**
     * Checks that the cluster can return to the old version. This node, the standby that has kept that version, must be
     * able to lead, because after the point of no return no other node can.
     */
    void ofWayBack() throws RefusedException {
        ofAnyChange(Kind.BACK);
        require(key().isHeld(node.name()), node.name() + " no longer has the old version");
        requireAbleToLeadAlone();
    }

    void requireAbleToLeadAlone() throws RefusedException {
        require(
                !settings.sync().strict(),
                "commits would wait until a standby is cloned:"
                        + " first run 'regentctl edit-config -s synchronous_mode_strict=false'");
        require(!node.tags().noFailover(), node.name() + " has the tag nofailover: remove it");
        require(node.guard().allowsLeading(), node.name() + " has no working guard or watchdog: see its log");
    }

    /**
     * Checks that the standby that has kept the old version may now be upgraded too. If it rejoined while there is no
     * primary, it could be elected although it lacks the commits since the upgrade.
     */
    void ofFinish() throws RefusedException {
        requireReadableKey();
        require(key().held().isPresent(), "no standby keeps the old version, so there is no upgrade to finish");
        boolean hasNoCommitYet = key().stage() == Stage.COMMITTED;
        require(
                hasNoCommitYet || isServing(),
                "the held standby stays the way back until the new version has a primary: see 'regentctl health'");
    }

    void ofDiscard() throws RefusedException {
        requireReadableKey();
        require(
                isServing(),
                "the old data directories are kept until the new data has a primary: see 'regentctl health'");
    }

    private boolean isServing() {
        return !key().isUnderWay() && primary().isPresent();
    }

    private void ofAnyChange(Kind kind) throws RefusedException {
        requireReadableKey();
        // The previous restore or upgrade may be stuck because no primary starts on its data. A restore or 'upgrade
        // --back' is allowed in that stage, so that the operator can recover.
        boolean hasLostItsOnlyHolder = key().stage() == Stage.COMMITTED
                && key().request().inPlace().isPresent()
                && key().request().source().flatMap(cluster::member).isEmpty();
        boolean mayBeStuck = key().isStarting() || hasLostItsOnlyHolder;
        boolean isWayOut = mayBeStuck && kind != Kind.UPGRADE;
        if (key().isUnderWay() && !isWayOut) {
            throw new RefusedException(Reason.BUSY, "the " + key().kind().description() + " is still running");
        }
        require(kind == Kind.RESTORE || key().stage() != Stage.WAITING, WAITS);
        require(
                kind == Kind.BACK || key().held().isEmpty(),
                "the last upgrade is not finished: run 'regentctl upgrade --finish' or '--back'");
        require(!cluster.isStandbyCluster(), "a standby cluster has the data of its source: do this there");
        require(!settings.paused(), "the cluster is paused: run 'regentctl resume'");
        require(cluster.member(node.name()).isPresent(), node.name() + " is not a member now: try again later");
        for (MemberView member : cluster.members()) {
            require(member.runsPgregent(), member.name() + " runs Patroni: replace that agent first");
        }
    }

    private void requireReadableKey() throws RefusedException {
        require(
                key().stage() != Stage.UNKNOWN,
                "this agent cannot read the key /regent_generation ("
                        + key().progress().reason() + "): install the latest version of pgregent");
    }

    private GenerationKey key() {
        return cluster.change();
    }

    private static void require(boolean condition, String otherwise) throws RefusedException {
        if (!condition) {
            throw new RefusedException(otherwise);
        }
    }
}
