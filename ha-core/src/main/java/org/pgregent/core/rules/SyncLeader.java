package org.pgregent.core.rules;

import java.util.List;
import java.util.Optional;
import java.util.Set;
import org.pgregent.core.decide.Action;
import org.pgregent.core.decide.Decision;
import org.pgregent.core.decide.Situation;
import org.pgregent.core.decide.SyncMemory;
import org.pgregent.core.decide.SyncMemory.Phase;
import org.pgregent.core.model.Lsn;
import org.pgregent.core.model.MemberView;
import org.pgregent.core.model.StandbyNames;
import org.pgregent.core.model.SyncSettings;
import org.pgregent.core.model.SyncState;
import org.pgregent.core.model.SyncView;
import org.pgregent.core.model.TaskKind;
import org.pgregent.core.model.Versioned;
import org.pgregent.core.race.Race;
import org.pgregent.core.race.Verdict;
import org.pgregent.core.sync.Standbys;
import org.pgregent.core.sync.SyncPlanner;
import org.pgregent.core.sync.SyncPlanner.Step;

/**
 * The leader keeps the key sync and PostgreSQL's {@code synchronous_standby_names} ("the names") in step, in pause too.
 * {@link Standbys} says where to go, {@link SyncPlanner} in which order; {@code docs/synchronous.md} says why.
 */
final class SyncLeader {

    private SyncLeader() {}

    /** A checkpoint may take minutes, and commits may be waiting for a dead standby. PostgreSQL completes it without the task. */
    static boolean isFree(Situation s) {
        return s.postgres().role().isPresent()
                && s.hasData()
                && (!s.busy() || s.node().isRunning(TaskKind.CHECKPOINT));
    }

    /** Continues in {@link Maintenance#configuration}, which gives the names back to the user. */
    static Optional<Decision> switchOff(Situation s) {
        return s.iLead()
                        && !s.settings().sync().isOn()
                        && s.cluster().syncMode() == SyncSettings.Mode.OFF
                        && s.cluster().activeSync().isPresent()
                ? s.then(
                        new Action.DeleteSync(s.cluster().sync().orElseThrow().version()),
                        "Disabled synchronous replication")
                : Optional.empty();
    }

    // --- before a promotion ----------------------------------------------------------------------------------------

    /** First the key sync, then the names. Empty when both are ready for the first commit. */
    static Optional<Decision> beforePromotion(Situation s) {
        if (!s.settings().sync().isOn()) {
            return Optional.empty();
        }
        if (s.sync().isEmpty()) {
            return enable(s);
        }
        SyncView sync = s.sync().get();
        SyncMemory memory = s.memory().sync();
        if (!sync.isLeader(s.me()) || !memory.isSettled(s)) {
            return claim(s, sync);
        }
        if (s.postgres().sync().freshCopy()) {
            return unmark(s);
        }
        return firstNames(s, sync);
    }

    private static Optional<Decision> firstNames(Situation s, SyncView sync) {
        StandbyNames names = sync.leastNames(s.settings().sync());
        boolean strict = s.settings().sync().strict();
        boolean isSet = s.memory().sync().has(names, Phase.SET)
                && (!strict || s.postgres().sync().clientsHeld());
        if (isSet && (names.isEmpty() || s.memory().sync().has(names, Phase.IN_FORCE))) {
            return Optional.empty();
        }
        TaskKind next = isSet ? TaskKind.AWAIT_STANDBY_NAMES : TaskKind.SET_STANDBY_NAMES;
        String late = "the names are not in force yet" + s.lastFailure(next);
        if (!strict && s.memory().failure(next).isPresent()) {
            // A busy checkpointer or a wrong file must not hold up a failover. Without voters all names are safe.
            return sync.voters().isEmpty() ? Optional.empty() : write(s, SyncView.alone(s.me()), late);
        }
        return isSet
                ? await(s, names).or(() -> s.waitBecause("not promoting: " + late, RunningTask.SOON))
                : set(s, names).or(() -> giveUp(s, next));
    }

    /** Without this write the former leader, which needs no votes, could come back and lead without the commits of this one. */
    private static Optional<Decision> claim(Situation s, SyncView sync) {
        Verdict verdict = Race.beforeClaim(s);
        if (verdict instanceof Verdict.Lost && s.isForcedToLead()) {
            return write(s, SyncView.alone(s.me()), "manual failover to a node that may lack acknowledged commits");
        }
        return BeforePromotion.unless(s, verdict).or(() -> write(s, sync.claimedBy(s.me()), "before the promotion"));
    }

    private static Optional<Decision> giveUp(Situation s, TaskKind failed) {
        String why = failed.words() + s.lastFailure(failed);
        return s.memory().failure(failed).orElseThrow().times() < 3
                ? s.waitBecause("not promoting before " + why, RunningTask.SOON)
                : s.then(
                        new Action.ReleaseLeadership(Optional.empty()),
                        "released the leader key: " + why,
                        s.lettingOthersRace().withoutFailure(failed));
    }

    /** With the mark of a fresh copy this node could not lead again after a crash, and no other node could. */
    private static Optional<Decision> unmark(Situation s) {
        if (s.backingOff(TaskKind.NOTE_CAUGHT_UP)) {
            return s.postgres().isPrimary() ? Optional.empty() : giveUp(s, TaskKind.NOTE_CAUGHT_UP);
        }
        return s.start(new Action.NoteCaughtUp(), "this node leads, so its data no longer counts as a fresh copy");
    }

    private static Optional<Decision> enable(Situation s) {
        return s.postgres().sync().freshCopy()
                ? unmark(s)
                : write(s, SyncView.alone(s.me()), "Enabled synchronous replication");
    }

    // --- as primary ------------------------------------------------------------------------------------------------

    static Optional<Decision> manage(Situation s) {
        if (!s.settings().sync().isOn() || !s.iLead() || !s.postgres().isPrimary()) {
            return Optional.empty();
        }
        if (s.sync().filter(sync -> sync.isLeader(s.me())).isEmpty()
                || s.postgres().sync().freshCopy()) {
            return enable(s);
        }
        SyncView sync = s.sync().orElseThrow();
        StandbyNames names = s.postgres().sync().names();
        if (!sync.isSafeWith(names)) {
            return write(
                    s,
                    SyncView.alone(s.me()),
                    "synchronous_standby_names was changed to '%s' by hand, so %s may lack commits"
                            .formatted(names, sync.voters()));
        }
        SyncView trusted = sync.keeping(name -> !s.memory().sync().misused().containsKey(name));
        if (!trusted.equals(sync)) {
            return write(s, trusted, "a foreign connection may have confirmed commits in the name of a voter");
        }
        if (!s.memory().sync().isSettled(s)) {
            return write(s, sync, "an earlier write of the key sync must not take effect later");
        }
        // Without pg_stat_replication all standbys look absent. The names stay while enough of them stream.
        boolean unchanged = s.postgres().rejectsAgent()
                && !names.isEmpty()
                && names.standbys().stream()
                                .filter(name -> reports(s, name, Lsn.ZERO))
                                .count()
                        >= names.count();
        return unchanged ? Optional.empty() : endForeign(s).or(() -> nextStep(s, sync, names));
    }

    /** By its member key, that standby streams on this primary's timeline and has the WAL up to this position. */
    private static boolean reports(Situation s, String standby, Lsn position) {
        return s.cluster().members().stream()
                .filter(m ->
                        m.name().value().equals(standby) && m.replicationState().equals(Optional.of("streaming")))
                .filter(m -> m.timeline().equals(s.postgres().wal().timeline()))
                .anyMatch(
                        m -> m.position().filter(own -> !position.isAfter(own)).isPresent());
    }

    private static Optional<Decision> endForeign(Situation s) {
        for (MemberView member : s.cluster().members()) {
            List<Integer> pids = Standbys.foreign(s, member).stream()
                    .map(SyncState.Sender::pid)
                    .toList();
            // A program that connects again at once must not keep the leader from all other work.
            boolean justEnded = Optional.ofNullable(
                            s.memory().sync().misused().get(member.name().value()))
                    .filter(at -> s.now().since(at).compareTo(s.settings().loopWait()) < 0)
                    .isPresent();
            if (!pids.isEmpty() && !justEnded) {
                return s.start(
                        new Action.EndSenders(pids),
                        "a foreign replication connection has the name of member %s and could confirm commits in its place: ending it; give it another application_name"
                                .formatted(member.name()),
                        s.memory().with(s.memory().sync().misusing(s, member.name())));
            }
        }
        return Optional.empty();
    }

    private static Optional<Decision> nextStep(Situation s, SyncView sync, StandbyNames names) {
        SyncMemory memory = s.memory().sync();
        StandbyNames wanted = Standbys.wanted(s, sync);
        Optional<Step> step = SyncPlanner.next(
                sync, names, wanted, memory.caughtUp(s), s.settings().sync());
        if (step.isPresent() && step.get() instanceof Step.Names next) {
            return set(s, next.names());
        }
        Optional<SyncView> key = step.map(next -> ((Step.Key) next).sync());
        if (memory.has(names, Phase.IN_FORCE)) {
            return key.flatMap(next ->
                    write(s, next, silence(s, sync, next) + "Synchronous standby status assigned to " + next.voters()));
        }
        // The file or a process may still have other names, so voters may only leave.
        Optional<Decision> fewer = key.map(next -> sync.keeping(wanted.standbys()::contains))
                .filter(next -> !next.equals(sync))
                .flatMap(next -> write(s, next, silence(s, sync, next) + "removing synchronous standbys"));
        Optional<Decision> towardsInForce = memory.has(names, Phase.SET) ? await(s, names) : set(s, names);
        return sync.quorum() == 0 ? fewer.or(() -> towardsInForce) : towardsInForce.or(() -> fewer);
    }

    /** The reason for the log if voters are removed because they are silent. */
    private static String silence(Situation s, SyncView sync, SyncView next) {
        List<String> silent = sync.voters().stream()
                .filter(name -> !next.voters().contains(name)
                        && s.memory().sync().silent().missed().containsKey(name))
                .toList();
        return silent.isEmpty() ? "" : "Commits are waiting, and %s confirmed nothing for a second. ".formatted(silent);
    }

    private static Optional<Decision> write(Situation s, SyncView next, String why) {
        return s.then(
                new Action.WriteSync(next, s.cluster().sync().map(Versioned::version)),
                "%s: Setting leader to %s, quorum to %d of (%s)"
                        .formatted(why, s.me(), next.quorum(), String.join(", ", next.voters())),
                s.memory().with(s.memory().sync().writingKey(s)));
    }

    private static Optional<Decision> set(Situation s, StandbyNames names) {
        return s.backingOff(TaskKind.SET_STANDBY_NAMES)
                ? Optional.empty()
                : s.start(
                        new Action.SetStandbyNames(names),
                        "setting synchronous_standby_names to '%s'%s"
                                .formatted(names, s.lastFailure(TaskKind.SET_STANDBY_NAMES)),
                        s.memory()
                                .withoutFailure(TaskKind.AWAIT_STANDBY_NAMES)
                                .with(s.memory().sync().setting(s, names)));
    }

    private static Optional<Decision> await(Situation s, StandbyNames names) {
        boolean wereEmpty = !s.memory().sync().commitsWait();
        boolean inVain = wereEmpty && s.node().isRunning(TaskKind.CHECKPOINT);
        return names.isEmpty() || inVain || s.backingOff(TaskKind.AWAIT_STANDBY_NAMES)
                ? Optional.empty()
                : s.start(
                        new Action.AwaitStandbyNames(names, wereEmpty),
                        "checking that all processes use the names '%s'".formatted(names));
    }

    // --- strict mode -----------------------------------------------------------------------------------------------

    /**
     * Example: a commit waits for n2 when n1 crashes. After the restart its row is visible on n1, and a failover to n2 would take it back.
     * So clients are admitted when enough standbys have all that this primary began with.
     */
    static Optional<Decision> admitClients(Situation s) {
        if (!s.postgres().sync().clientsHeld() || s.backingOff(TaskKind.ADMIT_CLIENTS)) {
            return Optional.empty();
        }
        boolean staysStandby =
                s.cluster().reachable() && !s.iLead() && !s.node().mayBeWritable();
        if (!s.settings().sync().strict() || staysStandby) {
            return s.start(new Action.AdmitClients(), "admitting clients: this is no primary in strict mode");
        }
        StandbyNames names = s.postgres().sync().names();
        List<String> ready = names.standbys().stream()
                .filter(name -> s.postgres().rejectsAgent()
                        ? s.postgres()
                                .wal()
                                .written()
                                .filter(end -> reports(s, name, end))
                                .isPresent()
                        : s.memory().sync().caughtUp(s).contains(name))
                .toList();
        return !names.isEmpty() && ready.size() >= names.count()
                ? s.start(new Action.AdmitClients(), "admitting clients: all WAL of this primary is on " + ready)
                : Optional.empty();
    }

    static Optional<Decision> withoutStandby(Situation s) {
        if (!s.settings().sync().strict()
                || !s.iLead()
                || !s.postgres().isPrimary()
                || s.sync().isEmpty()) {
            return Optional.empty();
        }
        Set<String> named = s.postgres().sync().names().standbys();
        String awaited = "Waiting for " + (named.isEmpty() ? "any standby" : named);
        boolean held = s.postgres().sync().clientsHeld();
        if (Standbys.wanted(s, s.sync().get()).isEmpty()) {
            return s.waitBecause(
                    "No active replication connections from Patroni members and synchronous_mode_strict is requested. Commits will be delayed. "
                            + awaited + (held ? " before clients are admitted" : ""),
                    RunningTask.SOON);
        }
        return held
                ? s.waitBecause("synchronous_mode_strict: " + awaited + " before clients are admitted")
                : Optional.empty();
    }
}
