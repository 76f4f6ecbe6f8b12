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
 * The leader's next write, to PostgreSQL's names or to the key sync. The leader may die after any of them, so each one keeps
 * {@link SyncView#isSafeWith}. Example: n2 is to be replaced by n3. First n2 leaves the key, then the names become n3, and when n3 has
 * caught up it enters the key.
 */
public final class SyncPlanner {

    private SyncPlanner() {}

    /** One write. */
    public sealed interface Step {
        record Names(StandbyNames names) implements Step {}

        record Key(SyncView sync) implements Step {}
    }

    /**
     * @param names a step to the key is right only if no process uses other names than these
     * @param caughtUp standbys that have all WAL that was written under former names
     * @return empty at the goal, or while a standby has to catch up
     */
    public static Optional<Step> next(
            SyncView sync, StandbyNames names, StandbyNames wanted, Set<String> caughtUp, SyncSettings settings) {
        if (settings.strict() && wanted.isEmpty()) {
            // Commits wait for the last known standbys, which may still lead.
            return Optional.of(sync.leastNames(settings))
                    .filter(last -> !last.equals(names))
                    .map(Step.Names::new);
        }
        // Step 1: the wanted names, if the present key is safe with them.
        if (!names.equals(wanted) && sync.isSafeWith(wanted)) {
            return Optional.of(new Step.Names(wanted));
        }
        // Step 2: the wanted key. While a standby catches up, it is left out, or in quorum mode the quorum is higher.
        Predicate<SyncView> allowed = next -> next.isSafeWith(names) && keepsFormerCommits(sync, next, caughtUp);
        NavigableSet<String> ready = StandbyNames.setOf(wanted.standbys().stream()
                .filter(name ->
                        wanted.any() || caughtUp.contains(name) || sync.voters().contains(name)));
        int lowest = wanted.standbys().size() - wanted.count();
        Optional<SyncView> key = withQuorums(sync, ready, lowest, wanted.any() ? ready.size() - 1 : 0)
                .filter(allowed)
                .findFirst()
                .filter(next -> !next.equals(sync));
        // Step 3: if commits wait for a voter that is not wanted, it leaves the key, so that step 1 becomes possible.
        NavigableSet<String> staying = sync.keeping(wanted.standbys()::contains).voters();
        if (key.isEmpty() && !names.equals(wanted) && !staying.equals(sync.voters())) {
            key = withQuorums(sync, staying, 0, staying.size()).filter(allowed).findFirst();
        }
        return key.map(Step.Key::new);
    }

    private static Stream<SyncView> withQuorums(SyncView sync, NavigableSet<String> voters, int lowest, int highest) {
        return IntStream.rangeClosed(lowest, highest).mapToObj(quorum -> new SyncView(sync.leader(), quorum, voters));
    }

    /** Each election under the next key needs a group that could elect under the present one, or a standby that has caught up. */
    private static boolean keepsFormerCommits(SyncView sync, SyncView next, Set<String> caughtUp) {
        long added = next.voters().stream()
                .filter(name -> !sync.voters().contains(name))
                .count();
        long behind =
                next.voters().stream().filter(name -> !caughtUp.contains(name)).count();
        return next.quorum() >= sync.quorum() + added || next.quorum() >= behind;
    }
}
