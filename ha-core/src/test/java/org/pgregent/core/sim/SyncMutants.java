package org.pgregent.core.sim;

import java.lang.reflect.RecordComponent;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.function.BiFunction;
import java.util.function.Function;
import java.util.function.UnaryOperator;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.pgregent.core.agent.LocalNode;
import org.pgregent.core.agent.MutantAgents;
import org.pgregent.core.agent.Ports;
import org.pgregent.core.decide.Action;
import org.pgregent.core.decide.Decision;
import org.pgregent.core.decide.Rule;
import org.pgregent.core.decide.SilentStandbys;
import org.pgregent.core.decide.Situation;
import org.pgregent.core.decide.SyncMemory;
import org.pgregent.core.decide.SyncMemory.Phase;
import org.pgregent.core.model.Lsn;
import org.pgregent.core.model.NodeName;
import org.pgregent.core.model.PeerAnswers.PeerAnswer;
import org.pgregent.core.model.StandbyNames;
import org.pgregent.core.model.SyncSettings;
import org.pgregent.core.model.SyncView;
import org.pgregent.core.model.TaskKind;
import org.pgregent.core.model.Timeline;
import org.pgregent.core.model.Versioned;
import org.pgregent.core.race.Candidate;
import org.pgregent.core.race.Eligibility;
import org.pgregent.core.rules.RuleBook;
import org.pgregent.core.sync.SyncStandbySelector;
import org.pgregent.dcs.spi.DcsException;
import org.pgregent.dcs.spi.Expect;
import org.pgregent.dcs.spi.Lease;
import org.pgregent.dcs.spi.WriteResult;

/**
 * Deliberate bugs that each omit one rule of synchronous replication. {@code docs/adr/0016-synchronous-replication.md}
 * lists the rules.
 */
final class SyncMutants {

    private SyncMutants() {}

    static List<Mutant> all() {
        return Stream.of(orderOfWrites(), catchingUp(), promotion(), election(), strictMode())
                .flatMap(List::stream)
                .toList();
    }

    private static List<Mutant> orderOfWrites() {
        return List.of(
                first(
                        "add-first",
                        Invariant.SYNC_COVERS,
                        "a standby is added to the /sync key before it is added to synchronous_standby_names",
                        s -> s.sync()
                                .filter(key -> isPrimary(s)
                                        && key.voters().isEmpty()
                                        && !SyncStandbySelector.wanted(s, key).isEmpty())
                                .flatMap(key -> write(
                                        s,
                                        with(
                                                key,
                                                "voters",
                                                SyncStandbySelector.wanted(s, key)
                                                        .standbys())))),
                first(
                        "remove-first",
                        Invariant.SYNC_COVERS,
                        "a standby is removed from synchronous_standby_names before it is removed from the /sync key",
                        s -> s.sync()
                                .filter(key ->
                                        isPrimary(s) && !s.settings().sync().strict())
                                .map(key -> SyncStandbySelector.wanted(s, key))
                                .filter(wanted ->
                                        !wanted.equals(s.postgres().sync().names()))
                                .flatMap(wanted -> s.start(
                                        new Action.SetStandbyNames(wanted),
                                        "setting synchronous_standby_names first"))),
                Mutant.ports(
                        "sync-version",
                        Invariant.SYNC_COVERS,
                        "the /sync key is written without a version check",
                        (node, p) -> Wrappers.with(p, new Wrappers.ForwardingDcs(p.dcs()) {
                            @Override
                            public WriteResult put(
                                    String key, byte[] value, Expect expect, Optional<Lease> lease, Duration timeout)
                                    throws DcsException {
                                return real.put(
                                        key, value, key.endsWith("/sync") ? Expect.anything() : expect, lease, timeout);
                            }
                        })),
                first(
                        "map",
                        Invariant.SYNC_ELECTS,
                        "an absent standby is removed from the /failsafe key before it is removed from the /sync key",
                        s -> s.cluster()
                                .failsafe()
                                .filter(key -> isPrimary(s))
                                .flatMap(key -> key.value().apiUrls().keySet().stream()
                                        .map(NodeName::new)
                                        .filter(name -> s.cluster().member(name).isEmpty())
                                        .findFirst()
                                        .flatMap(absent -> s.then(
                                                new Action.WriteFailsafe(
                                                        key.value().without(absent), Optional.of(key.version())),
                                                "written by a mutant")))),
                seeing(
                        "settle",
                        Invariant.SYNC_COVERS,
                        "a write of the /sync key that timed out counts as not applied",
                        s -> with(s, "memory.sync.openVersion", Optional.of("none"))),
                seeing(
                        "silent",
                        Invariant.UNRESPONSIVE_STANDBY_REPLACED,
                        "a standby that confirms nothing stays synchronous as long as its connection exists",
                        s -> with(s, "memory.sync.silent", SilentStandbys.NONE)),
                seeing(
                        "one-name",
                        Invariant.SYNC_COVERS,
                        "a non-member's replication connection with a member's name is ignored",
                        s -> with(
                                s,
                                "node.postgres.sync.senders",
                                s.postgres().sync().senders().stream()
                                        .filter(sender -> sender.slot().isPresent())
                                        .toList())));
    }

    private static List<Mutant> catchingUp() {
        return List.of(
                Mutant.ports(
                        "sync-reload",
                        Invariant.SYNC_COVERS,
                        "synchronous_standby_names counts as effective as soon as SHOW reports it",
                        (node, p) -> Wrappers.changing(p, "awaitStandbyNames", (real, args, call) -> null)),
                Mutant.agent(
                        "sync-marker",
                        Invariant.SYNC_COVERS,
                        "the LSN that a new standby must reach is taken before"
                                + " the change of synchronous_standby_names is effective",
                        (local, p) -> {
                            Lsn[] atTheChange = {Lsn.ZERO};
                            return agent(local, p, s -> Optional.empty(), s -> {
                                if (!s.busy()
                                        && !s.memory()
                                                .sync()
                                                .has(s.postgres().sync().names(), Phase.IN_FORCE)
                                        && s.node()
                                                .task()
                                                .filter(t -> t.kind() == TaskKind.SET_STANDBY_NAMES)
                                                .isPresent()) {
                                    atTheChange[0] =
                                            s.postgres().wal().position().orElse(Lsn.ZERO);
                                }
                                return withMarker(s, atTheChange[0]);
                            });
                        }),
                seeing(
                        "confirm",
                        Invariant.SYNC_COVERS,
                        "a standby is added to the /sync key before it has caught up",
                        s -> withMarker(s, Lsn.ZERO)),
                Mutant.world(
                        "sync-flush", Invariant.SYNC_COVERS, "written WAL counts as flushed", cluster -> cluster.nodes()
                                .forEach(n -> n.postgres().sync.showsWritten = true)),
                Mutant.ports(
                        "sync-copy",
                        Invariant.SYNC_COVERS,
                        "a newly cloned standby takes part in elections before it has caught up",
                        (node, p) -> Wrappers.changing(p, "cloneFrom", (real, args, call) -> {
                            call.call();
                            real.markCaughtUp();
                            return null;
                        })));
    }

    private static List<Mutant> promotion() {
        return List.of(
                seeing(
                        "claim",
                        Invariant.SYNC_COVERS,
                        "a new leader promotes before it writes the /sync key",
                        s -> isBeingPromoted(s)
                                ? with(
                                        s,
                                        "cluster.sync",
                                        s.sync().map(key -> new Versioned<>(key.claimedBy(s.me()), "0")))
                                : s),
                first(
                        "keep",
                        Invariant.SYNC_ELECTS,
                        "a new leader removes all standbys from the /sync key before it promotes",
                        s -> unclaimed(s).flatMap(key -> write(s, SyncView.alone(s.me())))),
                seeing(
                        "names-first",
                        Invariant.SYNC_COVERS,
                        "a new leader promotes before it sets synchronous_standby_names",
                        s -> isBeingPromoted(s)
                                ? with(
                                        s,
                                        "memory.sync.names",
                                        s.sync()
                                                .map(key -> new SyncMemory.Names(
                                                        key.minimalStandbyNames(
                                                                s.settings().sync()),
                                                        Optional.empty(),
                                                        Phase.IN_FORCE,
                                                        true,
                                                        Map.of())))
                                : s),
                first(
                        "last-check",
                        Invariant.SYNC_COVERS,
                        "the election winner does not check again before it writes the /sync key",
                        s -> unclaimed(s).flatMap(key -> write(s, key.claimedBy(s.me())))));
    }

    private static List<Mutant> election() {
        return List.of(
                seeing(
                        "members",
                        Invariant.SYNC_COVERS,
                        "an asynchronous standby takes part in the leader election",
                        s -> s.settings().sync().isQuorum() ? s : asVoter(s)),
                seeing(
                        "outsider",
                        Invariant.SYNC_COVERS,
                        "a node that is not in the /sync key needs no more votes than a listed standby",
                        s -> s.settings().sync().isQuorum() ? asVoter(s) : s),
                answering(
                        "votes",
                        "a member that does not respond counts as a vote",
                        (node, answer) -> answer.reachable()
                                ? answer
                                : with(
                                        with(answer, "position", Optional.of(new Lsn(1))),
                                        "timeline",
                                        Optional.of(new Timeline(1)))),
                answering(
                        "timeline",
                        "positions are compared without their timelines",
                        (node, answer) -> node.postgres().wal == null || answer.writable()
                                ? answer
                                : with(
                                        answer,
                                        "timeline",
                                        Optional.of(new Timeline(
                                                node.postgres().wal.branch().timeline())))),
                answering(
                        "replay",
                        "a restarted standby votes before it has replayed its own WAL",
                        (node, answer) -> with(
                                answer,
                                "abstains",
                                node.cluster().node(answer.name().value()).postgres().sync.newClone)),
                seeing(
                        "returns",
                        Invariant.SYNC_ELECTS,
                        "the leader named in the /sync key needs votes as if it were a standby",
                        s -> s.nobodyLeads()
                                        && s.sync()
                                                .filter(key -> key.isLeader(s.me()))
                                                .isPresent()
                                ? with(
                                        s,
                                        "cluster.sync",
                                        s.cluster()
                                                .sync()
                                                .map(key -> with(
                                                        key,
                                                        "value",
                                                        key.value().claimedBy(new NodeName("n0")))))
                                : s),
                first(
                        "lag",
                        Invariant.SYNC_ELECTS,
                        "maximum_lag_on_failover excludes standbys in the /sync key from the election",
                        s -> s.nobodyLeads()
                                        && s.postgres().isReplica()
                                        && Eligibility.lag(Candidate.of(s.node()), s.cluster())
                                                > s.settings().maximumLagOnFailover()
                                ? s.waitBecause("My wal position exceeds maximum replication lag")
                                : Optional.empty()),
                seeing(
                        "ignored",
                        Invariant.SYNC_KEPT,
                        "standbys ignore synchronous mode",
                        s -> s.postgres().isPrimary()
                                ? s
                                : with(
                                        with(s, "settings.sync.mode", SyncSettings.Mode.OFF),
                                        "cluster.sync",
                                        Optional.empty())));
    }

    private static List<Mutant> strictMode() {
        return List.of(
                seeing(
                        "never-empty",
                        Invariant.STRICT_ON_TWO,
                        "synchronous_standby_names is emptied in strict mode",
                        s -> isPrimary(s) && !s.postgres().sync().clientsHeld()
                                ? with(s, "settings.sync.strict", false)
                                : s),
                admitsAfter("gate-restart", TaskKind.RESTART_PRIMARY),
                admitsAfter("gate-promotion", TaskKind.PROMOTE),
                seeing(
                        "new-line",
                        Invariant.STRICT_ON_TWO,
                        "clients are admitted before a standby has any WAL of the new timeline",
                        s -> s.postgres().sync().clientsHeld()
                                        && !s.postgres().history().isEmpty()
                                ? withMarker(
                                        s,
                                        s.postgres()
                                                .history()
                                                .get(s.postgres().history().size() - 1)
                                                .switchPoint())
                                : s));
    }

    private static Mutant admitsAfter(String rule, TaskKind kind) {
        return first(
                rule,
                Invariant.STRICT_ON_TWO,
                "clients are admitted immediately after: " + kind.description(),
                s -> s.node()
                        .task()
                        .filter(task -> task.kind() == kind && isPrimary(s))
                        .flatMap(task -> s.start(new Action.AdmitClients(), "admitting")));
    }

    private static boolean isPrimary(Situation s) {
        return s.iLead() && s.postgres().isPrimary() && !s.busy();
    }

    private static boolean isBeingPromoted(Situation s) {
        return s.iLead() && s.postgres().isReplica() && s.sync().isPresent() && !s.isFailoverCandidate();
    }

    private static Optional<SyncView> unclaimed(Situation s) {
        return s.sync().filter(key -> isBeingPromoted(s) && !key.isLeader(s.me()));
    }

    private static Optional<Decision> write(Situation s, SyncView key) {
        return s.then(new Action.WriteSync(key, s.cluster().sync().map(Versioned::version)), "written by a mutant");
    }

    private static Situation asVoter(Situation s) {
        return s.syncAdmits(s.me())
                ? s
                : with(
                        s,
                        "cluster.sync",
                        s.cluster()
                                .sync()
                                .map(key -> with(
                                        key,
                                        "value.voters",
                                        StandbyNames.setOf(Stream.concat(
                                                key.value().voters().stream(), Stream.of(s.me().value()))))));
    }

    private static Situation withMarker(Situation s, Lsn marker) {
        return with(
                s,
                "memory.sync.names",
                s.memory()
                        .sync()
                        .names()
                        .map(names -> with(
                                names,
                                "markers",
                                names.markers().keySet().stream()
                                        .collect(Collectors.toMap(pid -> pid, pid -> marker)))));
    }

    private static Mutant answering(String rule, String mistake, BiFunction<SimNode, PeerAnswer, PeerAnswer> change) {
        return Mutant.ports(
                "sync-" + rule,
                Invariant.SYNC_COVERS,
                mistake,
                (node, p) -> Wrappers.answering(p, answer -> change.apply(node, answer)));
    }

    /**
     * Returns a deliberately faulty agent in which the decision rule {@code wrong} takes precedence over the production
     * rules.
     */
    private static Mutant first(
            String rule, String invariant, String mistake, Function<Situation, Optional<Decision>> wrong) {
        return Mutant.agent("sync-" + rule, invariant, mistake, (local, p) -> agent(local, p, wrong, s -> s));
    }

    /**
     * Returns a deliberately faulty agent: {@code view} alters the observed cluster state before the agent decides on
     * it.
     */
    private static Mutant seeing(String rule, String invariant, String mistake, UnaryOperator<Situation> view) {
        return Mutant.agent(
                "sync-" + rule, invariant, mistake, (local, p) -> agent(local, p, s -> Optional.empty(), view));
    }

    private static SimAgent agent(
            LocalNode local,
            Ports ports,
            Function<Situation, Optional<Decision>> wrong,
            UnaryOperator<Situation> view) {
        Rule production = Rule.rule("the production rules", s -> {
            Situation seen = withSameConfigurationState(s, view.apply(s));
            return RuleBook.RULES.stream()
                    .filter(rule -> rule.inPause() || !s.paused())
                    .flatMap(rule -> rule.applies().apply(seen).stream())
                    .findFirst();
        });
        return new RealAgent(
                MutantAgents.withRules(local, ports, List.of(Rule.rule("the mutant's rule", wrong), production)));
    }

    /**
     * The agent applies the real settings, whatever the rules see. If the altered ones counted as not yet applied, the
     * rules would apply them again in every HA cycle.
     */
    private static Situation withSameConfigurationState(Situation real, Situation seen) {
        return seen.equals(real)
                        || !wantedConfiguration(real).equals(real.postgres().configuration())
                ? seen
                : with(seen, "node.postgres.configuration", wantedConfiguration(seen));
    }

    private static Optional<String> wantedConfiguration(Situation s) {
        return Optional.of(s.settings().postgresIn(s.cluster(), s.node()).fingerprint());
    }

    /**
     * Returns a copy of nested records in which the component at {@code path}, such as {@code memory.sync.names}, is
     * replaced.
     */
    @SuppressWarnings("unchecked")
    private static <T> T with(T record, String path, Object value) {
        String[] steps = path.split("\\.", 2);
        RecordComponent[] parts = record.getClass().getRecordComponents();
        Object[] values = new Object[parts.length];
        try {
            for (int i = 0; i < parts.length; i++) {
                Object old = parts[i].getAccessor().invoke(record);
                values[i] = !parts[i].getName().equals(steps[0])
                        ? old
                        : steps.length == 1 ? value : with(old, steps[1], value);
            }
            return (T) record.getClass()
                    .getConstructor(
                            Stream.of(parts).map(RecordComponent::getType).toArray(Class<?>[]::new))
                    .newInstance(values);
        } catch (ReflectiveOperationException e) {
            throw new IllegalStateException(path, e);
        }
    }
}
