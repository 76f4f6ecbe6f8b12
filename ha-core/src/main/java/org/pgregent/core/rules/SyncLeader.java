package org.pgregent.core.rules;

import java.time.Duration;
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
import org.pgregent.core.model.Timeline;
import org.pgregent.core.model.Versioned;
import org.pgregent.core.race.PromotionCheck;
import org.pgregent.core.sync.SyncPlanner;
import org.pgregent.core.sync.SyncPlanner.Step;
import org.pgregent.core.sync.SyncStandbySelector;

/** Keeps the leader's /sync key and synchronous_standby_names consistent, even in pause; see docs/synchronous.md. */
final class SyncLeader {

    private SyncLeader() {}

    /**
     * Returns whether the synchronous replication rules may run. They may interrupt a checkpoint task, because commits
     * must not wait minutes for a dead standby; PostgreSQL completes the checkpoint anyway.
     */
    static boolean mayRun(Situation s) {
        return s.postgres().role().isPresent()
                && s.hasData()
                && (!s.busy() || s.node().isRunning(TaskKind.CHECKPOINT));
    }

    /** Deletes the /sync key. {@link Housekeeping} then restores the user's synchronous_standby_names. */
    static Optional<Decision> switchOff(Situation s) {
        return s.iLead()
                        && !s.settings().sync().isOn()
                        && s.cluster().syncMode() == SyncSettings.Mode.OFF
                        && s.cluster().activeSync().isPresent()
                        && (!s.inStandbyCluster() || isDemotionComplete(s))
                ? s.then(
                        new Action.DeleteSync(s.cluster().sync().orElseThrow().version()),
                        "Disabled synchronous replication")
                : Optional.empty();
    }

    /** Updates the /sync key, then synchronous_standby_names, for a promotion. Returns empty once both are set. */
    static Optional<Decision> beforePromotion(Situation s) {
        if (!s.settings().sync().isOn()) {
            // A value that is left over from strict mode would block all commits until the first checkpoint has ended.
            StandbyNames names = s.postgres().sync().names();
            String ofUser = s.settings().postgres().parameters().getOrDefault("synchronous_standby_names", "");
            return names.isEmpty() || names.equals(StandbyNames.parse(ofUser))
                    ? Optional.empty()
                    : Housekeeping.applyConfiguration(s);
        }
        if (s.sync().isEmpty()) {
            return enable(s);
        }
        SyncView sync = s.sync().get();
        SyncMemory memory = s.memory().sync();
        if (!sync.isLeader(s.me()) || !memory.isSettled(s)) {
            return claim(s, sync);
        }
        if (s.postgres().sync().newClone()) {
            return markCaughtUp(s);
        }
        return setInitialStandbyNames(s, sync);
    }

    /**
     * After a demotion to a standby cluster, the /sync key stays until the standby leader has all commits or follows a
     * newly promoted source. Until then, the operator may still cancel the demotion.
     */
    private static boolean isDemotionComplete(Situation s) {
        Timeline last = s.cluster().highestReservedTimeline().orElse(new Timeline(1));
        SyncView key = s.cluster().activeSync().orElseThrow();
        // A standby leader is elected without votes, so a voter in quorum mode may lack commits.
        boolean hasAllCommits = key.votesNeededBy(s.me()) == 0;
        // After a site has been cloned from its source, the key would bar all its nodes from a later promotion.
        boolean wasCloned = key.isMember(s.me()) && s.postgres().sync().newClone();
        return s.isInLeadersRole()
                && (hasAllCommits
                        || wasCloned
                        || s.postgres().wal().timeline().filter(last::isBefore).isPresent());
    }

    private static Optional<Decision> setInitialStandbyNames(Situation s, SyncView sync) {
        StandbyNames names = sync.minimalStandbyNames(s.settings().sync());
        boolean strict = s.settings().sync().strict();
        boolean isSet = s.memory().sync().has(names, Phase.SET)
                && (!strict || s.postgres().sync().clientsHeld());
        if (isSet && (names.isEmpty() || s.memory().sync().has(names, Phase.IN_FORCE))) {
            return Optional.empty();
        }
        TaskKind next = isSet ? TaskKind.AWAIT_STANDBY_NAMES : TaskKind.SET_STANDBY_NAMES;
        String late = "the new synchronous_standby_names has not taken effect yet" + s.lastFailure(next);
        if (!strict && s.memory().failure(next).isPresent()) {
            // Setting synchronous_standby_names failed, which must not delay the failover. So remove all standbys from
            // the /sync key and promote anyway: any value of the parameter is then safe.
            return sync.voters().isEmpty() ? Optional.empty() : write(s, SyncView.alone(s.me()), late);
        }
        return isSet
                ? await(s, names).or(() -> s.waitBecause("not promoting: " + late, RunningTask.SOON))
                : set(s, names).or(() -> giveUp(s, next));
    }

    /**
     * Writes this node into the /sync key as leader before its promotion. Otherwise the former leader, still named
     * there, could win a later election although it lacks the commits made on this node.
     */
    private static Optional<Decision> claim(Situation s, SyncView sync) {
        Optional<Decision> listing = FailsafeLeader.addCandidate(s);
        if (listing.isPresent()) {
            return listing;
        }
        return s.isFailoverCandidate() && PromotionCheck.mayLackCommits(s)
                ? claimAlone(s, sync)
                : write(s, sync.claimedBy(s.me()), "updating the /sync key before the promotion");
    }

    /**
     * A new clone must be marked as caught up before it becomes the only member of the /sync key, or no node could be
     * elected after a crash. It leaves the key before that, so that it cannot vote without the commits that it
     * confirmed.
     */
    private static Optional<Decision> claimAlone(Situation s, SyncView sync) {
        String why = "manual failover to a node that may lack acknowledged commits";
        if (!s.postgres().sync().newClone() || sync.isLeader(s.me())) {
            return write(s, SyncView.alone(s.me()), why);
        }
        return sync.isVoter(s.me()) || !s.memory().sync().isSettled(s)
                ? write(s, sync.keeping(name -> !name.equalsIgnoreCase(s.me().value())), why)
                : markCaughtUp(s);
    }

    private static Optional<Decision> giveUp(Situation s, TaskKind failed) {
        String why = failed.description() + s.lastFailure(failed);
        Optional<Decision> release = s.releaseKey(
                Optional.empty(),
                "released the leader key: " + why,
                s.lettingOthersRace().withoutFailure(failed));
        // A request is undone first, or its candidate would be elected again; in pause, no other member would be.
        if (s.memory().failure(failed).orElseThrow().times() >= 3) {
            return Promotion.undoRequest(s, why).filter(any -> !s.paused()).or(() -> release);
        }
        // While PostgreSQL rejects the agent, further attempts would only delay a member that can take over. The former
        // leader is no better choice than the others, because it has the same passwords.
        return (s.postgres().rejectsAgent()
                        ? Successor.ifSuccessorExists(s, () -> Promotion.withdrawFromRequest(s)
                                .filter(any -> !s.paused())
                                .or(() -> release))
                        : Optional.<Decision>empty())
                .or(() -> s.waitBecause("not promoting until this step succeeds: " + why, RunningTask.SOON));
    }

    /**
     * Deletes this leader's "new clone" marker file, which excludes a node from elections until it has caught up. If
     * the file stayed and this leader crashed, neither it nor any other node could be elected.
     */
    private static Optional<Decision> markCaughtUp(Situation s) {
        if (s.backingOff(TaskKind.RECORD_CAUGHT_UP)) {
            return s.postgres().isPrimary() ? Optional.empty() : giveUp(s, TaskKind.RECORD_CAUGHT_UP);
        }
        return s.start(new Action.RecordCaughtUp(), "this cloned node is now the leader: marking it as caught up");
    }

    private static Optional<Decision> enable(Situation s) {
        return s.postgres().sync().newClone()
                ? markCaughtUp(s)
                : write(s, SyncView.alone(s.me()), "Enabled synchronous replication");
    }

    static Optional<Decision> manage(Situation s) {
        if (!s.settings().sync().isOn() || !s.iLead() || !s.postgres().isPrimary()) {
            return Optional.empty();
        }
        if (s.sync().filter(sync -> sync.isLeader(s.me())).isEmpty()
                || s.postgres().sync().newClone()) {
            return enable(s);
        }
        SyncView sync = s.sync().orElseThrow();
        StandbyNames names = s.postgres().sync().names();
        if (!sync.isSafeWith(names)) {
            return write(
                    s,
                    SyncView.alone(s.me()),
                    "synchronous_standby_names was changed to '%s' outside the agent, so %s may lack commits"
                            .formatted(names, sync.voters()));
        }
        SyncView trusted = sync.keeping(name -> !s.memory().sync().misused().containsKey(name));
        if (!trusted.equals(sync)) {
            return write(
                    s,
                    trusted,
                    "a foreign replication connection may have confirmed"
                            + " commits under the name of a synchronous standby");
        }
        if (!s.memory().sync().isSettled(s)) {
            return write(
                    s, sync, "rewriting the /sync key, so that an earlier unconfirmed write cannot take effect later");
        }
        // If pg_stat_replication cannot be queried, all standbys appear absent. Keep synchronous_standby_names as long
        // as enough of them report in their member keys that they are streaming, or may be about to. A standby that
        // was removed from the /sync key could not be added again, which would rule out a failover.
        boolean unchanged = s.postgres().rejectsAgent()
                && !names.isEmpty()
                && names.standbys().stream()
                                .filter(name ->
                                        hasReportedPosition(s, name, Lsn.ZERO) || mayBeReconnecting(s, sync, name))
                                .count()
                        >= names.count();
        return unchanged ? Optional.empty() : terminateForeignSenders(s).or(() -> nextStep(s, sync, names));
    }

    /** After a restart of the primary, a standby needs some time to reconnect, and an HA cycle to report that. */
    private static boolean mayBeReconnecting(Situation s, SyncView sync, String standby) {
        Duration limit = Successor.RECONNECT_TIME.plus(s.settings().loopWait());
        return s.isRecent(s.memory().sync().primarySince(), limit)
                && s.cluster().members().stream()
                        .anyMatch(m -> m.name().value().equals(standby) && m.isRunning() && sync.isVoter(m.name()));
    }

    private static boolean hasReportedPosition(Situation s, String standby, Lsn position) {
        return s.cluster().members().stream()
                .filter(m ->
                        m.name().value().equals(standby) && m.replicationState().equals(Optional.of("streaming")))
                .filter(m -> m.timeline().equals(s.postgres().wal().timeline()))
                .anyMatch(
                        m -> m.position().filter(own -> !position.isAfter(own)).isPresent());
    }

    private static Optional<Decision> terminateForeignSenders(Situation s) {
        for (MemberView member : s.cluster().members()) {
            List<Integer> pids = SyncStandbySelector.foreignSenders(s, member).stream()
                    .map(SyncState.Sender::pid)
                    .toList();
            // Terminate these WAL senders at most once per loop_wait, so that reconnects cannot block other rules.
            boolean justTerminated = s.isRecent(
                    Optional.ofNullable(
                            s.memory().sync().misused().get(member.name().value())),
                    s.settings().loopWait());
            if (!pids.isEmpty() && !justTerminated) {
                return s.start(
                        new Action.TerminateSenders(pids),
                        ("a foreign replication connection has the name of member"
                                        + " %s and could confirm commits in its place:"
                                        + " terminating the connection; give that client another application_name")
                                .formatted(member.name()),
                        s.memory().with(s.memory().sync().misusing(s, member.name())));
            }
        }
        return Optional.empty();
    }

    private static Optional<Decision> nextStep(Situation s, SyncView sync, StandbyNames names) {
        SyncMemory memory = s.memory().sync();
        StandbyNames wanted = SyncStandbySelector.wanted(s, sync);
        Optional<Step> step = SyncPlanner.next(
                sync, names, wanted, memory.caughtUp(s), s.settings().sync());
        if (step.isPresent() && step.get() instanceof Step.Names next) {
            return set(s, next.names());
        }
        Optional<SyncView> key = step.map(next -> ((Step.Key) next).sync());
        if (memory.has(names, Phase.IN_FORCE)) {
            return key.flatMap(next -> write(
                    s,
                    next,
                    describeSilentStandbys(s, sync, next) + "Synchronous standby status assigned to " + next.voters()));
        }
        // Until all backends are known to use the current synchronous_standby_names, a new standby may miss commits. So
        // standbys may be removed from the /sync key here, but not added.
        Optional<Decision> fewer = key.map(next -> sync.keeping(wanted.standbys()::contains))
                .filter(next -> !next.equals(sync))
                .flatMap(next ->
                        write(s, next, describeSilentStandbys(s, sync, next) + "removing synchronous standbys"));
        Optional<Decision> applyNames = memory.has(names, Phase.SET) ? await(s, names) : set(s, names);
        return sync.quorum() == 0 ? fewer.or(() -> applyNames) : applyNames.or(() -> fewer);
    }

    private static String describeSilentStandbys(Situation s, SyncView sync, SyncView next) {
        List<String> silent = sync.voters().stream()
                .filter(name -> !next.voters().contains(name)
                        && s.memory().sync().silent().missed().containsKey(name))
                .toList();
        return silent.isEmpty() ? "" : "Commits are waiting, and %s confirmed no WAL for a second. ".formatted(silent);
    }

    private static Optional<Decision> write(Situation s, SyncView next, String why) {
        return s.then(
                new Action.WriteSync(next, s.cluster().sync().map(Versioned::version)),
                "%s: Setting leader to %s, quorum to %d of (%s)"
                        .formatted(why, next.leader().orElseThrow(), next.quorum(), String.join(", ", next.voters())),
                s.memory().with(s.memory().sync().writingKey(s)));
    }

    private static Optional<Decision> set(Situation s, StandbyNames names) {
        return s.attemptOrSkip(
                new Action.SetStandbyNames(names),
                "setting synchronous_standby_names to '%s'".formatted(names),
                s.memory()
                        .withoutFailure(TaskKind.AWAIT_STANDBY_NAMES)
                        .with(s.memory().sync().setting(s, names)));
    }

    private static Optional<Decision> await(Situation s, StandbyNames names) {
        boolean wereEmpty = !s.memory().sync().commitsWait();
        boolean pointless = wereEmpty && s.node().isRunning(TaskKind.CHECKPOINT);
        return names.isEmpty() || pointless
                ? Optional.empty()
                : s.attemptOrSkip(
                        new Action.AwaitStandbyNames(names, wereEmpty),
                        "checking that all PostgreSQL processes use synchronous_standby_names = '%s'".formatted(names));
    }

    /**
     * In strict mode, admits clients only when enough standbys have all WAL that this primary had at startup. A commit
     * that was waiting for a standby at a crash is visible after the restart, but a failover would lose it.
     */
    static Optional<Decision> admitClients(Situation s) {
        if (!s.postgres().sync().clientsHeld() || s.backingOff(TaskKind.ADMIT_CLIENTS)) {
            return Optional.empty();
        }
        boolean staysStandby =
                s.cluster().reachable() && !s.iLead() && !s.node().mayBeWritable();
        if (!s.settings().sync().strict() || staysStandby) {
            return s.start(
                    new Action.AdmitClients(),
                    "admitting clients: this node is not a primary with synchronous_mode_strict");
        }
        StandbyNames names = s.postgres().sync().names();
        List<String> ready = names.standbys().stream()
                .filter(name -> s.postgres().rejectsAgent()
                        ? s.postgres()
                                .wal()
                                .written()
                                .filter(end -> hasReportedPosition(s, name, end))
                                .isPresent()
                        : s.memory().sync().caughtUp(s).contains(name))
                .toList();
        return !names.isEmpty() && ready.size() >= names.count()
                ? s.start(
                        new Action.AdmitClients(),
                        "admitting clients: all WAL of this primary has been replicated to " + ready)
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
        if (SyncStandbySelector.wanted(s, s.sync().get()).isEmpty()) {
            String warning = "No active replication connections from Patroni members and"
                    + " synchronous_mode_strict is requested. Commits will be delayed. ";
            return s.waitBecause(warning + awaited + (held ? " before clients are admitted" : ""), RunningTask.SOON)
                    .map(decision -> decision.withWarning(decision.because()));
        }
        return held
                ? s.waitBecause("synchronous_mode_strict: " + awaited + " before clients are admitted")
                : Optional.empty();
    }
}
