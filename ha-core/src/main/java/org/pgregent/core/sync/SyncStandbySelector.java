package org.pgregent.core.sync;

import java.util.Comparator;
import java.util.List;
import java.util.NavigableSet;
import java.util.Optional;
import java.util.Set;
import java.util.stream.Stream;
import org.pgregent.core.decide.Situation;
import org.pgregent.core.model.Lsn;
import org.pgregent.core.model.MemberView;
import org.pgregent.core.model.StandbyNames;
import org.pgregent.core.model.SyncSettings;
import org.pgregent.core.model.SyncState.Sender;
import org.pgregent.core.model.SyncView;

public final class SyncStandbySelector {

    private SyncStandbySelector() {}

    /** Returns the desired synchronous_standby_names, which {@link SyncPlanner} then reaches step by step. */
    public static StandbyNames wanted(Situation s, SyncView sync) {
        SyncSettings settings = s.settings().sync();
        List<MemberView> eligible = s.cluster().members().stream()
                .filter(member -> isEligible(s, sync, member))
                .toList();
        Lsn furthest = eligible.stream().map(member -> position(s, member)).reduce(Lsn.ZERO, Lsn::max);
        List<MemberView> available = eligible.stream()
                .filter(member ->
                        settings.maximumLag() <= 0 || position(s, member).behind(furthest) <= settings.maximumLag())
                .sorted(bestFirst(s, sync))
                .toList();
        List<MemberView> ranked = withoutDispensable(available);
        // Quorum mode uses all eligible standbys, but those tagged nofailover only to reach synchronous_node_count: if
        // only nofailover standbys had confirmed a commit, no node could be promoted.
        Stream<MemberView> quorum = ranked.stream()
                .filter(member -> settings.isQuorum() && !member.tags().noFailover());
        NavigableSet<String> chosen =
                StandbyNames.setOf(Stream.concat(ranked.stream().limit(settings.nodeCount()), quorum)
                        .map(member -> member.name().value()));
        return new StandbyNames(Math.min(settings.nodeCount(), chosen.size()), chosen, settings.isQuorum());
    }

    /** A standby in maintenance may be rebooted at any time, so it is synchronous only if it is still the best. */
    private static List<MemberView> withoutDispensable(List<MemberView> bestFirst) {
        return Stream.concat(
                        bestFirst.stream().limit(1), bestFirst.stream().skip(1).filter(member -> !member.tags()
                                .inMaintenance()))
                .toList();
    }

    private static boolean isEligible(Situation s, SyncView sync, MemberView member) {
        String name = member.name().value();
        // A member cannot be synchronous if it will cascade, that is, if its replicatefrom node is streaming.
        boolean cascaded = s.cluster()
                .replicateFrom(member.name(), member.tags())
                .filter(upstream -> s.cluster().members().stream()
                        .anyMatch(other ->
                                other.name().value().equals(upstream) && other.isRunning() && streams(s, other)))
                .isPresent();
        // A standby in the /sync key stays eligible while it reconnects to a new primary. Dropping it at once would
        // make commits asynchronous.
        boolean expected = sync.isVoter(member.name()) && s.memory().sync().isNewPrimary(s);
        // A node becomes a synchronous standby only if the /failsafe key lists it, because otherwise it could not be
        // promoted. No write to that key may be pending either, since it could remove the node again.
        boolean listedInFailsafe = s.cluster().failsafeAdmits(member.name())
                && s.failsafe().key().triedNanos().isEmpty();
        boolean admitted = sync.isVoter(member.name()) || listedInFailsafe;
        return !sync.isLeader(member.name())
                && admitted
                && member.isRunning()
                && !member.tags().noSync()
                && !cascaded
                && isUnambiguous(s, name)
                && (expected || streams(s, member));
    }

    private static boolean streams(Situation s, MemberView member) {
        return senders(s, member.name().value()).stream()
                .anyMatch(sender -> !s.settings().useSlots() || hasSlotOf(sender, member));
    }

    private static boolean hasSlotOf(Sender sender, MemberView member) {
        return sender.slot().equals(Optional.of(member.name().slotName()));
    }

    /**
     * Whether the name identifies exactly one standby. PostgreSQL ignores case and treats * as a wildcard, and the
     * /sync key separates names by commas.
     */
    private static boolean isUnambiguous(Situation s, String name) {
        return !name.contains(",")
                && !name.equals("*")
                && !s.memory().sync().misused().containsKey(name)
                && s.cluster().members().stream()
                                .filter(member -> member.name().value().equalsIgnoreCase(name))
                                .count()
                        == 1;
    }

    /**
     * Ranks the possible synchronous standbys. A current one beats one with more WAL, because no failover is possible
     * while the synchronous standby is being replaced. An unresponsive standby ranks last but is not excluded, so that
     * the number of confirmations that a commit needs does not drop.
     */
    private static Comparator<MemberView> bestFirst(Situation s, SyncView sync) {
        Set<String> named = s.postgres().sync().names().standbys();
        return Comparator.comparing((MemberView member) ->
                        s.memory().sync().silent().sinceSilent(member.name().value(), s.now()))
                .thenComparing(member -> !member.tags().noFailover())
                .thenComparing(member -> !member.tags().inMaintenance())
                .thenComparing(member -> member.tags().syncPriority())
                .thenComparing(member -> sync.isVoter(member.name()))
                .thenComparing(member -> named.contains(member.name().value()))
                .thenComparing(member -> position(s, member))
                .reversed();
    }

    private static Lsn position(Situation s, MemberView member) {
        return s.postgres().sync().confirmedBy(member.name().value()).orElse(Lsn.ZERO);
    }

    private static List<Sender> senders(Situation s, String name) {
        return s.postgres().sync().senders().stream()
                .filter(sender -> sender.name().equalsIgnoreCase(name))
                .toList();
    }

    /**
     * Returns the WAL senders that use this member's name but may belong to another client. Example: pg_receivewal
     * connects as n2. PostgreSQL compares only the name, so pg_receivewal confirms commits that n2 lacks. Without
     * replication slots, the two connections cannot be distinguished.
     */
    public static List<Sender> foreignSenders(Situation s, MemberView member) {
        List<Sender> named = senders(s, member.name().value());
        boolean notStreaming = !member.replicationState().equals(Optional.of("streaming"));
        boolean tooMany = named.size() > (notStreaming && s.settings().useSlots() ? 0 : 1);
        return tooMany
                ? named.stream().filter(sender -> !hasSlotOf(sender, member)).toList()
                : List.of();
    }
}
