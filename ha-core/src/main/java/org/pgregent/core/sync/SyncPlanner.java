package org.pgregent.core.sync;

import java.util.NavigableSet;
import java.util.Optional;
import java.util.Set;
import java.util.function.Predicate;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.pgregent.core.model.StandbyNames;
import org.pgregent.core.model.SyncSettings;
import org.pgregent.core.model.SyncView;

/**
 * Plans the leader's next write, either to synchronous_standby_names or to the /sync key. The leader may fail after any
 * write, so each one preserves {@link SyncView#isSafeWith}. Example: to replace n2 by n3, first n2 is removed from the
 * /sync key, then synchronous_standby_names is set to n3, and n3 is added to the /sync key once it has caught up.
 */
public final class SyncPlanner {

    private SyncPlanner() {}

    public sealed interface Step {
        record Names(StandbyNames names) implements Step {}

        record Key(SyncView sync) implements Step {}
    }

    /**
     * Returns the next write, or empty if the target is reached or a standby must catch up first. A returned /sync key
     * may be written only once all processes use {@code names}, the current synchronous_standby_names. {@code caughtUp}
     * are the standbys that have all WAL written under earlier values of that parameter.
     */
    public static Optional<Step> next(
            SyncView sync, StandbyNames names, StandbyNames wanted, Set<String> caughtUp, SyncSettings settings) {
        if (settings.strict() && wanted.isEmpty()) {
            // Strict mode without an eligible standby: keep commits waiting for the standbys in the /sync key, so that
            // those can still be promoted without data loss.
            return Optional.of(sync.minimalStandbyNames(settings))
                    .filter(last -> !last.equals(names))
                    .map(Step.Names::new);
        }
        // Step 1: set the desired synchronous_standby_names if that is safe with the current /sync key.
        if (!names.equals(wanted) && sync.isSafeWith(wanted)) {
            return Optional.of(new Step.Names(wanted));
        }
        // Step 2: write the desired /sync key. A standby that is still catching up is left out of it. In quorum mode
        // that standby is included, and the key's quorum is raised so that it cannot win an election alone.
        Predicate<SyncView> allowed = next -> next.isSafeWith(names) && keepsFormerCommits(sync, next, caughtUp);
        NavigableSet<String> ready = StandbyNames.setOf(wanted.standbys().stream()
                .filter(name ->
                        wanted.any() || caughtUp.contains(name) || sync.voters().contains(name)));
        int lowest = wanted.standbys().size() - wanted.count();
        Optional<SyncView> key = withQuorums(sync, ready, lowest, wanted.any() ? ready.size() - 1 : 0)
                .filter(allowed)
                .findFirst()
                .filter(next -> !next.equals(sync));
        // Step 3: remove unwanted standbys from /sync, so that synchronous_standby_names can safely change next.
        NavigableSet<String> staying = sync.keeping(wanted.standbys()::contains).voters();
        if (key.isEmpty() && !names.equals(wanted) && !staying.equals(sync.voters())) {
            key = withQuorums(sync, staying, 0, staying.size()).filter(allowed).findFirst();
        }
        return key.map(Step.Key::new);
    }

    private static Stream<SyncView> withQuorums(SyncView sync, NavigableSet<String> voters, int lowest, int highest) {
        return IntStream.rangeClosed(lowest, highest).mapToObj(quorum -> new SyncView(sync.leader(), quorum, voters));
    }

    /**
     * Whether a failover under the new /sync key keeps all commits acknowledged so far. That holds if the key's quorum
     * grows by one per added standby, or is at least the number of listed standbys that have not caught up.
     */
    private static boolean keepsFormerCommits(SyncView sync, SyncView next, Set<String> caughtUp) {
        long added = next.voters().stream()
                .filter(name -> !sync.voters().contains(name))
                .count();
        long behind =
                next.voters().stream().filter(name -> !caughtUp.contains(name)).count();
        return next.quorum() >= sync.quorum() + added || next.quorum() >= behind;
    }
}
