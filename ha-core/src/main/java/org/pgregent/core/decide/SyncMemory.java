package org.pgregent.core.decide;

import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import org.pgregent.core.model.Lsn;
import org.pgregent.core.model.NodeName;
import org.pgregent.core.model.PostgresView;
import org.pgregent.core.model.StandbyNames;
import org.pgregent.core.model.SyncState;
import org.pgregent.core.model.TaskKind;
import org.pgregent.core.model.TaskView;
import org.pgregent.core.model.Versioned;

/**
 * The leader's state for managing synchronous replication. It is discarded when the node loses the leader key. A
 * standby in strict mode keeps only {@code names}, to remember for its promotion that the checkpointer has loaded them.
 *
 * @param openVersion the version of the /sync key that a delayed write, even by a former leader, could still replace
 * @param names the synchronous_standby_names that this agent set on the running PostgreSQL
 * @param changedNanos when the /sync key, that parameter or the role last changed; the agent then polls more often
 * @param misused for each member, when another client last used its name as application_name
 */
public record SyncMemory(
        Optional<Long> leadsSince,
        Optional<String> openVersion,
        Optional<Names> names,
        Optional<Long> primarySince,
        long changedNanos,
        Map<String, Long> misused,
        SilentStandbys silent)
        implements Memory.Part {

    static final SyncMemory NONE = new SyncMemory(
            Optional.empty(), Optional.empty(), Optional.empty(), Optional.empty(), 0, Map.of(), SilentStandbys.NONE);

    /** The progress of a change to synchronous_standby_names. */
    public enum Phase {
        ASKED,
        /** The new synchronous_standby_names is in the configuration file, and a reload was signalled. */
        SET,
        /** All PostgreSQL processes use the new synchronous_standby_names. */
        IN_FORCE
    }

    /**
     * The synchronous_standby_names that this agent has set, and how far it has taken effect.
     *
     * @param commitsWait whether the checkpointer has loaded a non-empty value, which makes commits wait for standbys
     * @param markers for each WAL sender PID, the LSN that its standby must flush to have all earlier commits
     */
    public record Names(
            StandbyNames value,
            Optional<String> postmaster,
            Phase phase,
            boolean commitsWait,
            Map<Integer, Lsn> markers) {

        private Optional<Names> updated(Situation s) {
            PostgresView pg = s.postgres();
            Optional<TaskKind> done = s.justFinished()
                    .filter(task -> task.phase() == TaskView.Phase.DONE)
                    .map(TaskView::kind);
            Phase now = phase;
            if (done.equals(Optional.of(TaskKind.SET_STANDBY_NAMES))) {
                now = Phase.SET;
            } else if (done.equals(Optional.of(TaskKind.AWAIT_STANDBY_NAMES)) && phase == Phase.SET) {
                now = Phase.IN_FORCE;
            }
            boolean changedManually = now != Phase.ASKED
                    && pg.role().isPresent()
                    && !pg.sync().names().equals(value);
            if (changedManually || !pg.postmasterId().equals(postmaster)) {
                return Optional.empty();
            }
            Map<Integer, Lsn> next = new TreeMap<>();
            if (now == Phase.IN_FORCE) {
                pg.wal().written().ifPresent(end -> pg.sync()
                        .senders()
                        .forEach(sender -> next.put(sender.pid(), markers.getOrDefault(sender.pid(), end))));
            }
            return Optional.of(new Names(value, postmaster, now, commitsWait || now == Phase.IN_FORCE, next));
        }
    }

    SyncMemory updated(Situation s) {
        Optional<Names> ofStandby = leadsSince.isEmpty()
                        && s.settings().sync().strict()
                        && !s.postgres().isPrimary()
                ? names.flatMap(known -> known.updated(s))
                : Optional.empty();
        if (!s.settings().sync().isOn() || !(s.iLead() || s.iLedBeforeTheOutage())) {
            return NONE.with(ofStandby, 0);
        }
        long now = s.now().monotonicNanos();
        boolean first = leadsSince.isEmpty()
                || !s.memory().leader().lease().equals(s.lease().id());
        if (first) {
            Optional<Long> primary = Optional.of(now).filter(at -> s.postgres().isPrimary());
            return new SyncMemory(Optional.of(now), version(s), ofStandby, primary, now, misused, SilentStandbys.NONE);
        }
        Optional<Long> primary = s.postgres().isPrimary() ? primarySince.or(() -> Optional.of(now)) : Optional.empty();
        Map<String, Long> recentlyMisused = new TreeMap<>(misused);
        recentlyMisused
                .values()
                .removeIf(at -> s.now().since(at).compareTo(s.settings().ttl()) > 0);
        return new SyncMemory(
                leadsSince,
                openVersion,
                names.flatMap(known -> known.updated(s)),
                primary,
                primary.equals(primarySince) ? changedNanos : now,
                recentlyMisused,
                primary.isPresent() ? silent.updated(s) : SilentStandbys.NONE);
    }

    private static Optional<String> version(Situation s) {
        return s.cluster().sync().map(Versioned::version);
    }

    /** Whether the /sync key's version has changed since the last write attempt, so a delayed write would fail. */
    public boolean isSettled(Situation s) {
        return !version(s).equals(openVersion);
    }

    public boolean isNewPrimary(Situation s) {
        return s.isRecent(primarySince, s.settings().loopWait());
    }

    public boolean has(StandbyNames value, Phase atLeast) {
        return names.filter(
                        known -> known.value().equals(value) && known.phase().compareTo(atLeast) >= 0)
                .isPresent();
    }

    public boolean commitsWait() {
        return names.filter(Names::commitsWait).isPresent();
    }

    /** Returns the standbys that have flushed all WAL from before synchronous_standby_names last changed. */
    public Set<String> caughtUp(Situation s) {
        Map<Integer, Lsn> markers = names.map(Names::markers).orElse(Map.of());
        return StandbyNames.setOf(s.postgres().sync().senders().stream()
                .filter(sender -> markers.containsKey(sender.pid())
                        && !markers.get(sender.pid()).isAfter(sender.flushed()))
                .map(SyncState.Sender::name));
    }

    public SyncMemory writingKey(Situation s) {
        return new SyncMemory(
                leadsSince, version(s), names, primarySince, s.now().monotonicNanos(), misused, silent);
    }

    public SyncMemory setting(Situation s, StandbyNames value) {
        Names requested =
                new Names(value, s.postgres().postmasterId(), Phase.ASKED, commitsWait() && !value.isEmpty(), Map.of());
        return with(Optional.of(requested), s.now().monotonicNanos());
    }

    /** Records the value that PostgreSQL shows, before a check that all its processes use that value. */
    public SyncMemory checking(Situation s) {
        Names shown = new Names(s.postgres().sync().names(), s.postgres().postmasterId(), Phase.SET, false, Map.of());
        return with(Optional.of(shown), changedNanos);
    }

    private SyncMemory with(Optional<Names> next, long changed) {
        return new SyncMemory(leadsSince, openVersion, next, primarySince, changed, misused, silent);
    }

    public SyncMemory misusing(Situation s, NodeName member) {
        Map<String, Long> more = new TreeMap<>(misused);
        more.put(member.value(), s.now().monotonicNanos());
        return new SyncMemory(leadsSince, openVersion, names, primarySince, changedNanos, more, silent);
    }
}
