package org.pgregent.core.generation;

import java.time.Duration;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;
import java.util.TreeSet;
import java.util.stream.Collectors;
import org.pgregent.core.decide.Situation;
import org.pgregent.core.model.Generation;
import org.pgregent.core.model.GenerationKey;
import org.pgregent.core.model.GenerationKey.Field;
import org.pgregent.core.model.GenerationKey.Kind;
import org.pgregent.core.model.GenerationKey.Stage;
import org.pgregent.core.model.GenerationView;
import org.pgregent.core.model.GenerationView.State;
import org.pgregent.core.model.GenerationView.Step;
import org.pgregent.core.model.GenerationView.Work;
import org.pgregent.core.model.Hold;
import org.pgregent.core.model.Lsn;
import org.pgregent.core.model.MemberView;
import org.pgregent.core.model.NodeName;
import org.pgregent.core.model.SyncSettings;
import org.pgregent.core.model.SyncView;
import org.pgregent.core.race.FormerPrimary;

/** Decides whether a change of generation is committed or aborted, and what this node's data then is. See ADR 24. */
public record GenerationPlanner(Situation s) {
    public GenerationKey key() {
        return s.cluster().change();
    }

    /** Whether the key has been in its stage for less than this time. */
    public boolean isYoungerThan(Duration limit) {
        return s.now().since(s.memory().generation().sinceNanos()).compareTo(limit) < 0;
    }

    public boolean iAm(Field role) {
        return key().names(role, s.me());
    }

    /** Returns a member's work for the requested change. */
    public Optional<Work> workOf(NodeName name) {
        return (name.equals(s.me())
                        ? Optional.of(s.node().generation())
                        : s.cluster().member(name).flatMap(MemberView::generation))
                .flatMap(view -> view.workFor(key().change()));
    }

    /** Returns the new data, once the source has completed it. */
    public Optional<Generation> newData() {
        return key().kind() == Kind.BACK
                ? Generation.parse(key().text(Field.RETURN_TO))
                : key().nodes(Field.SOURCE).stream()
                        .findFirst()
                        .flatMap(this::workOf)
                        .flatMap(Work::data);
    }

    public boolean allPrepared() {
        return key().kind() == Kind.BACK
                || key().nodes(Field.MEMBERS).stream().allMatch(name -> workOf(name)
                        .filter(work -> work.is(Step.PREPARE, State.DONE))
                        .isPresent());
    }

    /** Returns why a member will never have the new data. */
    private Optional<String> failureOf(NodeName name) {
        return !name.equals(s.me()) && s.cluster().member(name).isEmpty()
                ? Optional.of(name + " has left the cluster")
                : workOf(name).filter(work -> work.state() == State.FAILED).map(work -> name + ": " + work.text());
    }

    private List<NodeName> holders() {
        return key().kind() == Kind.BACK
                ? key().nodes(Field.SOURCE)
                : key().nodes(Field.MEMBERS).stream()
                        .filter(name -> newData().isPresent()
                                && workOf(name).flatMap(Work::data).equals(newData()))
                        .toList();
    }

    /** Whether strict mode would find no synchronous standby among these nodes, apart from those with the role. */
    private boolean commitsWouldWait(List<NodeName> nodes, Field stopped, NodeName primary) {
        List<NodeName> running =
                nodes.stream().filter(name -> !key().names(stopped, name)).toList();
        return s.settings().sync().strict() && synchronous(running, primary) == 0;
    }

    private long synchronous(List<NodeName> names, NodeName primary) {
        return names.stream()
                .filter(name -> !name.equals(primary)
                        && s.cluster()
                                .member(name)
                                .map(member -> !member.tags().noSync()
                                        && !member.tags().noStream())
                                .orElse(true))
                .count();
    }

    /** Returns why the undecided change must be aborted. Every node asks this before it uses its former data again. */
    public Optional<String> reasonToAbort() {
        GenerationKey key = key();
        Optional<NodeName> lost = key.nodes(Field.COORDINATOR).stream()
                .filter(name -> !s.cluster().isLeader(name))
                .findFirst();
        if (lost.isPresent()) {
            return Optional.of(lost.get() + " is no longer the leader");
        } else if (s.paused() || s.inStandbyCluster()) {
            return Optional.of("the cluster is paused, or is a standby cluster");
        } else if (s.node().generation().id() >= key.change()) {
            return Optional.of("the DCS has returned to an earlier state");
        } else if (s.node().shutdownRequested() && (iAm(Field.SOURCE) || s.iLead())) {
            return Optional.of("the agent of " + s.me() + " is shutting down");
        } else if (!s.cluster().members().stream().allMatch(MemberView::runsPgregent)) {
            return Optional.of("a member runs Patroni");
        } else if (key.kind() == Kind.RESTORE
                && key.number(Field.TIMELINE) <= s.memory().dcs().highestTimeline() + 1) {
            return Optional.of("there has been a promotion since the request");
        } else if (key.kind() == Kind.BACK && iAm(Field.SOURCE) && !s.hasData()) {
            return Optional.of(s.me() + " has lost the former data");
        } else if (key.stage() == Stage.CONVERTING && !isYoungerThan(key.pause())) {
            return Optional.of(
                    "the new data was not complete after " + key.pause().toSeconds() + " s");
        }
        return brokenPromise();
    }

    /** The change is carried out as the operator has confirmed it, or not at all, because an abort loses nothing. */
    private Optional<String> brokenPromise() {
        GenerationKey key = key();
        List<NodeName> members = key.nodes(Field.MEMBERS);
        NodeName primary = key.nodes(Field.COORDINATOR).stream().findFirst().orElse(s.me());
        boolean holdsAStandby = !key.nodes(Field.HOLD).isEmpty();
        boolean mustBeAbleToLead = key.kind() == Kind.BACK ? iAm(Field.SOURCE) : iAm(Field.HOLD);
        if (holdsAStandby && commitsWouldWait(members, Field.HOLD, primary)) {
            return Optional.of("with synchronous_mode_strict, commits would wait for the held standby");
        } else if (key.kind() == Kind.BACK && s.settings().sync().strict()) {
            return Optional.of("with synchronous_mode_strict, commits would wait until a standby is cloned");
        } else if (mustBeAbleToLead && s.node().tags().noFailover()) {
            return Optional.of(s.me() + " is the way back, but has the tag nofailover");
        }
        return members.stream().flatMap(name -> failureOf(name).stream()).findFirst();
    }

    /** Returns the key that commits the change, if this node may write it now. */
    public Optional<GenerationKey> commit() {
        GenerationKey key = key();
        List<NodeName> holders = holders();
        // Without a leader, the source commits when an election could. Whoever acquires the key later finds this stage,
        // and stays stopped.
        boolean leaderless = s.nobodyLeads()
                && iAm(Field.SOURCE)
                && FormerPrimary.checkDcsDataLoss(s).isEmpty()
                && s.node().failsafe().acceptances().isEmpty()
                && s.cluster().failsafeAdmits(s.me());
        boolean stopped = (s.iLead() || leaderless)
                && s.postgres().isStopped()
                && !s.busy()
                && s.cluster().members().stream()
                        .filter(member -> member.reportsPrimary()
                                || member.mayBecomePrimary()
                                || key.kind() == Kind.BACK && member.hasData())
                        .allMatch(MemberView::reportsDown);
        if (!stopped || !holders.containsAll(key.nodes(Field.MEMBERS))) {
            return Optional.empty();
        }
        List<NodeName> held = key.nodes(Field.HOLD);
        return newData().map(data -> key.with(Field.STAGE, Stage.COMMITTED)
                .with(Field.GENERATION, data)
                .with(Field.HOLDERS, holders)
                .with(Field.HELD, held)
                .with(
                        Field.HELD_UNTIL_LSN,
                        held.isEmpty() ? "" : data.start().position().bytes() + key.number(Field.HOLD_BYTES))
                .with(
                        Field.HELD_UNTIL,
                        held.isEmpty() ? "" : s.now().wall().getEpochSecond() + key.number(Field.HOLD_SECONDS)));
    }

    /** Returns the other members that start the new data at once. */
    public List<MemberView> firstStandbys() {
        return s.cluster().members().stream()
                .filter(member -> !member.name().equals(s.me())
                        && key().names(Field.HOLDERS, member.name())
                        && !key().names(Field.HELD, member.name())
                        && !member.tags().noStream()
                        && member.tags().replicateFrom().isEmpty())
                .toList();
    }

    /** Returns the first /sync key of the new generation. All holders have the same WAL, so any of them may be in it. */
    public Optional<SyncView> firstSync() {
        SyncSettings settings = s.settings().sync();
        TreeSet<String> voters = firstStandbys().stream()
                .filter(member -> !member.tags().noSync() && s.cluster().failsafeAdmits(member.name()))
                .sorted(Comparator.comparing(member -> member.tags().noFailover()))
                .limit(settings.isQuorum() && settings.nodeCount() > 0 ? Long.MAX_VALUE : settings.nodeCount())
                .map(member -> member.name().value())
                .collect(Collectors.toCollection(TreeSet::new));
        return Optional.of(new SyncView(
                        Optional.of(s.me().value()), Math.max(0, voters.size() - settings.nodeCount()), voters))
                .filter(any -> settings.isOn());
    }

    /** Whether the held standby's slot has retained as much WAL as it may, or for as long, or commits wait for that standby. */
    public boolean holdHasExpired() {
        Optional<Hold> hold = Hold.of(key());
        if (hold.isEmpty()) {
            return false;
        }
        List<NodeName> present =
                s.cluster().members().stream().map(MemberView::name).toList();
        Lsn position = s.postgres().wal().position().orElse(Lsn.ZERO);
        return hold.get().hasReachedALimit(s.now().wall(), position) || commitsWouldWait(present, Field.HELD, s.me());
    }

    public long clustersId() {
        return s.cluster().generation().map(Generation::id).orElse(0L);
    }

    /** Whether this node has the data of a committed generation beside its data directory. */
    public boolean awaitsInstallation() {
        return s.node()
                .generation()
                .work()
                .filter(work -> work.data().isPresent()
                        && (work.step() == Step.HOLD
                                ? work.change() >= clustersId()
                                : work.change() == clustersId() && iAm(Field.HOLDERS)))
                .isPresent();
    }

    /** Whether the data directory is of an earlier generation of this cluster. Such data never runs again. */
    public boolean isOutdated() {
        return awaitsInstallation()
                || s.hasData()
                        && s.node().generation().id() < clustersId()
                        && s.node()
                                .runningTask()
                                .filter(task -> task.kind().acceptsNoClients())
                                .isEmpty()
                        && s.postgres()
                                .control()
                                .filter(control ->
                                        !s.cluster().generation().orElseThrow().contains(control))
                                .filter(control -> !s.systemIdMismatch()
                                        || s.postgres()
                                                .systemId()
                                                .equals(s.node().membership().here())
                                        || s.node().generation().own().isPresent())
                                .isPresent();
    }

    /** Whether no other rule may judge or change the data directory. */
    public boolean ownsDataDirectory() {
        return key().stage() == Stage.CONVERTING
                || key().stage() == Stage.COMMITTED
                || isOutdated()
                || s.node().generation().work().filter(Work::usesDataDirectory).isPresent();
    }

    /** Returns a member with later data than this node's, which a DCS that has lost its data cannot tell of. */
    public Optional<NodeName> laterMember() {
        return s.cluster().members().stream()
                .filter(member -> s.cluster().mayHaveLostData()
                        && member.generation()
                                .flatMap(GenerationView::own)
                                .filter(later ->
                                        later.id() > s.node().generation().id()
                                                && s.postgres()
                                                        .control()
                                                        .filter(control -> !later.contains(control))
                                                        .isPresent())
                                .isPresent())
                .map(MemberView::name)
                .findFirst();
    }
}
