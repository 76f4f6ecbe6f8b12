package org.pgregent.core.rules;

import java.time.Duration;
import java.util.List;
import java.util.Optional;
import org.pgregent.core.decide.Action;
import org.pgregent.core.decide.Decision;
import org.pgregent.core.decide.Situation;
import org.pgregent.core.decide.StoreMemory;
import org.pgregent.core.model.MemberView;
import org.pgregent.core.model.NodeView;
import org.pgregent.core.model.PostgresView.DataDir;
import org.pgregent.core.model.ReplicaMethod;
import org.pgregent.core.model.TaskKind;
import org.pgregent.core.model.Upstream;

/** The data folder and the initialize key: a new cluster, or a new member. */
final class Bootstrap {

    private static final Duration SOON = Duration.ofSeconds(1);

    private Bootstrap() {}

    static boolean claimIsMine(Situation s) {
        return s.node().claim().isPresent()
                && s.cluster()
                        .initialize()
                        .map(i -> i.value().isEmpty() && s.node().claim().get().equals(i.version()))
                        .orElse(false);
    }

    /** The folder that initdb left is kept under another name, and another node may try. */
    static Optional<Decision> undo(Situation s) {
        if (s.memory().ending().isPresent()) {
            return s.then(
                    new Action.End(1, s.memory().ending().get()),
                    s.memory().ending().get());
        }
        if (s.busy()
                || s.memory().failure(TaskKind.INITDB).isEmpty()
                || s.node().claim().isEmpty()) {
            return Optional.empty();
        }
        String why = "Failed to bootstrap cluster" + s.lastFailure(TaskKind.INITDB);
        // Data that this agent did not make was put there by a person and stays.
        boolean mine = s.postgres().dataDir() == DataDir.UNFINISHED;
        if (mine && s.memory().failure(TaskKind.SET_ASIDE).isEmpty()) {
            return s.start(new Action.SetAside(), why + "; setting the data folder aside");
        }
        if (claimIsMine(s)) {
            return s.then(
                    new Action.WithdrawInitialize(s.node().claim().get()),
                    why + "; withdrawing the claim",
                    s.memory().ending(why));
        }
        return s.cluster().reachable() ? s.then(new Action.End(1, why), why) : s.waitBecause(why);
    }

    static Optional<Decision> unusableDataDir(Situation s) {
        DataDir dir = s.postgres().dataDir();
        if (dir != DataDir.INVALID && dir != DataDir.INACCESSIBLE) {
            return Optional.empty();
        }
        String what = s.postgres().trouble().map(t -> ": " + t).orElse("");
        String why = "data dir not accessible and currently leader";
        Optional<Decision> stepDown = s.iLead()
                ? Successor.ifOneCanLead(s, () -> stillWriting(s, why)
                        .or(() -> s.then(
                                new Action.ReleaseLeadership(Optional.empty()),
                                "released leader key voluntarily as " + why)))
                : Optional.empty();
        if (stepDown.isPresent()) {
            return stepDown;
        }
        return s.waitBecause(
                dir == DataDir.INACCESSIBLE
                        ? "data directory is not accessible" + what
                        : "data dir for the cluster is not empty, but system ID is invalid; consider doing reinitialize"
                                + what);
    }

    /**
     * The folder was moved or cannot be read any more, and its PostgreSQL may go on: it is stopped before another node may lead.
     */
    private static Optional<Decision> stillWriting(Situation s, String why) {
        return s.paused() || !s.node().mayBeWritable()
                ? Optional.empty()
                : s.start(new Action.StopPostgres(true), "demoting self: " + why + s.lastFailure(TaskKind.STOP));
    }

    /**
     * The node that wrote the empty initialize key has died, or its member key would say that it makes a cluster. If another one
     * writes the key now, the delete fails, because it names the version.
     */
    static Optional<Decision> idleClaim(Situation s) {
        Optional<StoreMemory.IdleClaim> idle = s.memory().store().idleClaim();
        if (idle.isEmpty() || !s.nobodyLeads()) {
            return Optional.empty();
        }
        Duration age = s.now().since(idle.get().sinceNanos());
        return age.compareTo(s.settings().ttl()) <= 0
                ? Optional.empty()
                : s.then(
                        new Action.WithdrawInitialize(idle.get().version()),
                        "no member has worked on the empty initialize key for %d s: deleting it"
                                .formatted(age.toSeconds()));
    }

    static Optional<Decision> emptyDataDir(Situation s) {
        if (!s.mayFillDataDir()) {
            return Optional.empty();
        }
        if (s.paused()) {
            return s.waitBecause("running with empty data directory");
        }
        if (!s.cluster().reachable()) {
            return s.waitBecause("DCS is not accessible", SOON);
        }
        if (s.iLead()) {
            String why = "data dir empty and currently leader";
            return stillWriting(s, why)
                    .or(() -> s.then(
                            new Action.ReleaseLeadership(Optional.empty()),
                            "released leader key voluntarily as " + why));
        }
        if (claimIsMine(s)) {
            return s.start(new Action.InitDb(), "trying to bootstrap a new cluster");
        }
        return s.anotherLeads()
                ? cloneFromSomebody(s)
                : RequiredWatchdog.noNewCluster(s).or(() -> makeTheCluster(s));
    }

    private static Optional<Decision> makeTheCluster(Situation s) {
        String waiting = "waiting for leader to bootstrap";
        if (s.postgres().dataDir() == DataDir.INTERRUPTED) {
            return s.waitBecause(
                    waiting + s.postgres().trouble().map(t -> ": " + t).orElse(""));
        }
        if (s.cluster().initialize().isPresent()) {
            return cloneFromNobody(s).or(() -> s.waitBecause(waiting, SOON));
        }
        if (s.node().bootstrap() == NodeView.Bootstrap.NONE) {
            return s.waitBecause(waiting + "; this node has no bootstrap section and never makes a cluster");
        }
        if (s.node().tags().noFailover()) {
            return s.waitBecause(waiting + "; this node has the tag nofailover");
        }
        if (!s.settings().unsupported().isEmpty()) {
            return s.waitBecause(
                    "not bootstrapping: " + String.join(", ", s.settings().unsupported())
                            + " in bootstrap.dcs cannot be honoured by this version");
        }
        if (s.cluster().status().isPresent() || s.cluster().history().isPresent()) {
            return s.waitBecause(
                    "the store tells of a cluster that was here, though not of its identifier: waiting for a member with its data. If"
                            + " there is none, remove what is left of it: regentctl remove");
        }
        if (s.memory().store().system().isPresent()) {
            return s.waitBecause(
                    "the store no longer knows cluster %s: waiting for a member with its data. Not making another one; start this agent again if that is wanted"
                            .formatted(s.memory().store().system().get()));
        }
        Optional<MemberView> withData = s.cluster().members().stream()
                .filter(m -> !m.name().equals(s.me()) && m.hasData())
                .findFirst();
        if (withData.isPresent()) {
            return s.waitBecause("waiting: %s has data of a cluster that the store does not know"
                    .formatted(withData.get().name()));
        }
        if (s.memory().store().seenWithData().isPresent()) {
            return s.waitBecause(
                    "waiting: %s had data of a cluster that the store does not know, and is gone: start it."
                                    .formatted(s.memory().store().seenWithData().get())
                            + " Not making another cluster; start this agent again if that is wanted");
        }
        Duration up = s.now().since(s.memory().startedNanos());
        if (s.node().membership().here().isPresent()
                && up.compareTo(s.settings().ttl()) < 0) {
            return s.waitBecause(
                    "the store no longer knows cluster %s, which this node belonged to: waiting %d s for a member with its data before making"
                                    .formatted(
                                            s.node().membership().here().get(),
                                            s.settings().ttl().minus(up).toSeconds())
                            + " a new one",
                    SOON);
        }
        return s.then(new Action.ClaimInitialize(""), "racing for the initialize key");
    }

    /**
     * For methods that need no member, such as a restore from a backup. A leader may be back in a moment, so this waits for one
     * ttl.
     */
    private static Optional<Decision> cloneFromNobody(Situation s) {
        long leaderless = s.memory().store().leaderlessSince().orElse(s.now().monotonicNanos());
        boolean possible =
                ReplicaMethod.of(s.settings().postgres().dynamic()).stream().anyMatch(ReplicaMethod::needsNobody);
        return possible
                        && s.cluster().systemId().isPresent()
                        && s.now().since(leaderless).compareTo(s.settings().ttl()) > 0
                        && !s.backingOff(TaskKind.CLONE)
                ? s.start(
                        new Action.Clone(Optional.empty(), "(without leader)"), "trying to bootstrap (without leader)")
                : Optional.empty();
    }

    private static Optional<Decision> cloneFromSomebody(Situation s) {
        String leader = s.cluster().leader().orElseThrow().name().value();
        if (!s.leaderIsUp()) {
            return s.waitBecause("waiting for leader %s to be up before cloning".formatted(leader), SOON);
        }
        if (s.backingOff(TaskKind.CLONE)) {
            return s.waitBecause("waiting before the next try to clone" + s.lastFailure(TaskKind.CLONE), SOON);
        }
        Optional<Upstream> replica = offeringReplica(s).flatMap(MemberView::asUpstream);
        if (replica.isPresent()) {
            return cloneFrom(s, replica.get(), "from replica '%s'");
        }
        return s.leaderMember()
                .flatMap(MemberView::asUpstream)
                .map(source -> cloneFrom(s, source, "from leader '%s'"))
                .orElseGet(() -> s.waitBecause("leader %s does not say where to connect to".formatted(leader)));
    }

    /** A replica with the tag clonefrom, by chance. */
    static Optional<MemberView> offeringReplica(Situation s) {
        List<MemberView> sources = s.cluster().members().stream()
                .filter(m -> m.tags().cloneFrom()
                        && m.isRunning()
                        && m.asUpstream().isPresent()
                        && !m.name().equals(s.me())
                        && !s.leaderMember().map(m::equals).orElse(false))
                .toList();
        return sources.isEmpty()
                ? Optional.empty()
                : Optional.of(sources.get((int) Long.remainderUnsigned(s.now().seed(), sources.size())));
    }

    private static Optional<Decision> cloneFrom(Situation s, Upstream source, String words) {
        String from = words.formatted(source.name());
        return s.start(new Action.Clone(Optional.of(source), from), "trying to bootstrap " + from);
    }

    static Optional<Decision> afterInitDb(Situation s) {
        if (s.node().claim().isEmpty()
                || s.memory().leader().everLed()
                || !s.hasData()
                || !s.cluster().reachable()) {
            return Optional.empty();
        }
        if (claimIsMine(s)) {
            return s.postgres()
                    .systemId()
                    .flatMap(id -> s.then(
                            new Action.RecordInitialize(id, s.node().claim()),
                            "initdb is done: recording the system identifier"));
        }
        // If a node has led since, this one has to win a race like any other.
        boolean unled = s.cluster().status().isEmpty();
        boolean recorded = s.cluster().systemId().isPresent() && !s.systemIdMismatch();
        if (unled
                && recorded
                && s.nobodyLeads()
                && s.leaseHasTime()
                && s.node().guard().allowsLeading()) {
            return s.then(new Action.AcquireLeadership(), "initialized a new cluster: taking the lead");
        }
        return Optional.empty();
    }
}
