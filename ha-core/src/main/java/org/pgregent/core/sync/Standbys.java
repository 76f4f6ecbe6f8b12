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

/** Which members a primary wants as its synchronous standbys. */
public final class Standbys {

    private Standbys() {}

    /** The goal of {@link SyncPlanner}. */
    public static StandbyNames wanted(Situation s, SyncView sync) {
        SyncSettings settings = s.settings().sync();
        List<MemberView> eligible = s.cluster().members().stream()
                .filter(member -> isEligible(s, sync, member))
                .toList();
        Lsn furthest = eligible.stream().map(member -> position(s, member)).reduce(Lsn.ZERO, Lsn::max);
        List<MemberView> inOrder = eligible.stream()
                .filter(member ->
                        settings.maximumLag() <= 0 || position(s, member).behind(furthest) <= settings.maximumLag())
                .sorted(bestFirst(s, sync))
                .toList();
        // If only a nofailover node has a commit, no node may lead. So it is chosen only if others are too few.
        Stream<MemberView> quorum = inOrder.stream()
                .filter(member -> settings.isQuorum() && !member.tags().noFailover());
        NavigableSet<String> chosen =
                StandbyNames.setOf(Stream.concat(inOrder.stream().limit(settings.nodeCount()), quorum)
                        .map(member -> member.name().value()));
        return new StandbyNames(Math.min(settings.nodeCount(), chosen.size()), chosen, settings.isQuorum());
    }

    private static boolean isEligible(Situation s, SyncView sync, MemberView member) {
        String name = member.name().value();
        // It is about to stream from that other member.
        boolean cascaded = s.cluster()
                .replicateFrom(member.name(), member.tags())
                .filter(upstream -> s.cluster().members().stream()
                        .anyMatch(other ->
                                other.name().value().equals(upstream) && other.isRunning() && streams(s, other)))
                .isPresent();
        // After a start or a promotion the voters need a moment to connect. Without them commits would not wait.
        boolean expected = sync.isVoter(member.name()) && s.memory().sync().isNewPrimary(s);
        // A node outside of the failsafe key may not lead, so it enters that key first.
        // While a write of that key is unconfirmed, the node may still drop out of it.
        boolean admitted = sync.isVoter(member.name())
                || s.cluster().failsafeAdmits(member.name())
                        && s.failsafe().key().triedNanos().isEmpty();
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

    /** PostgreSQL takes N2 for n2, and the key sync separates names by commas. */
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
     * A synchronous standby stays although another one is ahead, because during each change no standby may lead. A silent standby
     * comes last but stays eligible, so that its silence never lowers the number of confirmations.
     */
    private static Comparator<MemberView> bestFirst(Situation s, SyncView sync) {
        Set<String> named = s.postgres().sync().names().standbys();
        return Comparator.comparing((MemberView member) ->
                        s.memory().sync().silent().sinceSilent(member.name().value(), s.now()))
                .thenComparing(member -> !member.tags().noFailover())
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
     * Connections that may only use this member's name. Example: pg_receivewal calls itself n2. PostgreSQL compares the name alone, so
     * it confirms commits that n2 lacks. Without slots the member's own connection cannot be told from the other one.
     */
    public static List<Sender> foreign(Situation s, MemberView member) {
        List<Sender> named = senders(s, member.name().value());
        boolean apart = !member.replicationState().equals(Optional.of("streaming"));
        boolean tooMany = named.size() > (apart && s.settings().useSlots() ? 0 : 1);
        return tooMany
                ? named.stream().filter(sender -> !hasSlotOf(sender, member)).toList()
                : List.of();
    }
}
