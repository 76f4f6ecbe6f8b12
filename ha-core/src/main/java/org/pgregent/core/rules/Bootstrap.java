package org.pgregent.core.rules;

import java.time.Duration;
import java.util.List;
import java.util.Optional;
import org.pgregent.core.decide.Action;
import org.pgregent.core.decide.DcsMemory;
import org.pgregent.core.decide.Decision;
import org.pgregent.core.decide.Situation;
import org.pgregent.core.model.MemberView;
import org.pgregent.core.model.NodeView;
import org.pgregent.core.model.PostgresView.DataDir;
import org.pgregent.core.model.ReplicaMethod;
import org.pgregent.core.model.TaskKind;
import org.pgregent.core.model.Upstream;
import org.pgregent.core.race.FormerPrimary;

/** The rules that bootstrap a new cluster or clone a new member, and that manage the initialize key. */
final class Bootstrap {

    private static final Duration SOON = Duration.ofSeconds(1);

    private Bootstrap() {}

    static boolean ownsInitializeKey(Situation s) {
        return s.node().claim().isPresent()
                && s.cluster()
                        .initialize()
                        .map(i -> i.value().isEmpty() && s.node().claim().get().equals(i.version()))
                        .orElse(false);
    }

    /** After a failed bootstrap, renames the data directory and frees the initialize key for another node. */
    static Optional<Decision> undo(Situation s) {
        if (s.memory().ending().isPresent()) {
            return s.then(
                    new Action.Exit(1, s.memory().ending().get()),
                    s.memory().ending().get());
        }
        if (s.busy()
                || s.memory().failure(TaskKind.INITDB).isEmpty()
                || s.node().claim().isEmpty()) {
            return Optional.empty();
        }
        String why = "Failed to bootstrap cluster" + s.lastFailure(TaskKind.INITDB);
        // Rename only a data directory that this agent left unfinished; any other was put there by an operator.
        boolean leftByThisAgent = s.postgres().dataDir() == DataDir.UNFINISHED;
        if (leftByThisAgent && s.memory().failure(TaskKind.RENAME_DATA).isEmpty()) {
            return s.start(new Action.RenameData(), why + "; renaming the data directory");
        }
        if (ownsInitializeKey(s)) {
            return s.then(
                    new Action.WithdrawInitialize(s.node().claim().get()),
                    why + "; deleting the initialize key",
                    s.memory().ending(why));
        }
        return s.cluster().reachable() ? s.then(new Action.Exit(1, why), why) : s.waitBecause(why);
    }

    static Optional<Decision> unusableDataDir(Situation s) {
        DataDir dir = s.postgres().dataDir();
        if (dir != DataDir.INVALID && dir != DataDir.INACCESSIBLE) {
            return Optional.empty();
        }
        String what = s.postgres().error().map(t -> ": " + t).orElse("");
        String why = "data dir not accessible and currently leader";
        Optional<Decision> stepDown = s.iLead()
                ? Successor.ifSuccessorExists(s, () -> stopIfWritable(s, why)
                        .or(() -> s.releaseKey("released leader key voluntarily as " + why)))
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

    /** Stops a primary whose data directory was moved or is unreadable, before the leader key is released. */
    private static Optional<Decision> stopIfWritable(Situation s, String why) {
        return s.paused() || !s.node().mayBeWritable()
                ? Optional.empty()
                : s.start(new Action.StopPostgres(true), "demoting self: " + why + s.lastFailure(TaskKind.STOP));
    }

    /**
     * Deletes an empty initialize key whose writer has died: no member key has reported a bootstrap for one ttl. The
     * delete is conditional on the key's version, so it fails if another node has just written the key.
     */
    static Optional<Decision> deleteAbandonedClaim(Situation s) {
        Optional<DcsMemory.IdleClaim> idle = s.memory().dcs().idleClaim();
        if (idle.isEmpty() || !s.nobodyLeads()) {
            return Optional.empty();
        }
        Duration age = s.now().since(idle.get().sinceNanos());
        return age.compareTo(s.settings().ttl()) <= 0
                ? Optional.empty()
                : s.then(
                        new Action.WithdrawInitialize(idle.get().version()),
                        "the initialize key is empty and no member has been bootstrapping for %d s: deleting the key"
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
        if (s.repairsAsStandbyLeader()) {
            return cloneSource(s, "replacing the diverged data of the standby leader with a clone of the source");
        }
        if (s.iLead()) {
            String why = "data dir empty and currently leader";
            return stopIfWritable(s, why).or(() -> s.releaseKey("released leader key voluntarily as " + why));
        }
        if (ownsInitializeKey(s) && s.inStandbyCluster() && s.backingOff(TaskKind.CLONE)) {
            return s.then(
                    new Action.WithdrawInitialize(s.node().claim().orElseThrow()),
                    "deleting the initialize key, so that another node can clone the source"
                            + s.lastFailure(TaskKind.CLONE));
        }
        if (ownsInitializeKey(s)) {
            return s.inStandbyCluster()
                    ? cloneSource(s, "trying to bootstrap a new standby leader")
                    : s.start(new Action.InitDb(), "trying to bootstrap a new cluster");
        }
        return s.anotherLeads()
                ? cloneFromMember(s)
                : RequiredWatchdog.preventBootstrap(s).or(() -> bootstrapCluster(s));
    }

    private static Optional<Decision> bootstrapCluster(Situation s) {
        String waiting = "waiting for %s to bootstrap".formatted(s.inStandbyCluster() ? "standby_leader" : "leader");
        if (s.postgres().dataDir() == DataDir.INTERRUPTED) {
            return s.waitBecause(
                    waiting + s.postgres().error().map(t -> ": " + t).orElse(""));
        }
        if (s.cluster().initialize().isPresent()) {
            return cloneWithoutLeader(s).or(() -> s.waitBecause(waiting, SOON));
        }
        if (s.node().bootstrap() == NodeView.Bootstrap.NONE) {
            return s.waitBecause(waiting
                    + "; this node cannot create a cluster, because its configuration has no bootstrap section");
        }
        if (s.inStandbyCluster() && s.backingOff(TaskKind.CLONE)) {
            return s.awaitRetry(TaskKind.CLONE);
        }
        if (s.node().tags().noFailover()) {
            return s.waitBecause(waiting + "; this node has the tag nofailover");
        }
        if (s.cluster().status().isPresent() || s.cluster().history().isPresent()) {
            return s.waitBecause("the DCS has keys of an earlier cluster, but no initialize key:"
                    + " waiting for a member that has its data. If"
                    + " there is none, delete the remaining keys with 'regentctl remove'");
        }
        if (s.memory().dcs().system().isPresent()) {
            return s.waitBecause(("cluster %s has disappeared from the DCS: waiting for a member that has its data."
                            + " To bootstrap a new cluster instead, restart this agent")
                    .formatted(s.memory().dcs().system().get()));
        }
        Optional<MemberView> withData = s.cluster().members().stream()
                .filter(m -> !m.name().equals(s.me()) && m.hasData())
                .findFirst();
        if (withData.isPresent()) {
            return s.waitBecause("not bootstrapping: %s has data of a cluster that is not registered in the DCS"
                    .formatted(withData.get().name()));
        }
        if (s.memory().dcs().seenWithData().isPresent()) {
            return s.waitBecause(("not bootstrapping: %s had data of a cluster that is not"
                                    + " registered in the DCS, and is down; start that node.")
                            .formatted(s.memory().dcs().seenWithData().get())
                    + " To bootstrap a new cluster instead, restart this agent");
        }
        Duration up = s.now().since(s.memory().startedNanos());
        if (s.node().membership().here().isPresent()
                && up.compareTo(s.settings().ttl()) < 0) {
            return s.waitBecause(
                    ("this node's cluster %s has disappeared from the DCS:"
                                            + " waiting %d s for a member that has its data before bootstrapping")
                                    .formatted(
                                            s.node().membership().here().get(),
                                            s.settings().ttl().minus(up).toSeconds())
                            + " a new one",
                    SOON);
        }
        return s.then(
                new Action.ClaimInitialize(""), "trying to acquire the initialize key to bootstrap a new cluster");
    }

    /** After one ttl without a leader, clones with a method that needs no member, such as a restore. */
    private static Optional<Decision> cloneWithoutLeader(Situation s) {
        boolean possible = s.inStandbyCluster()
                || ReplicaMethod.of(s.settings().postgres().dynamic()).stream().anyMatch(ReplicaMethod::needsNoSource);
        return possible
                        && s.cluster().systemId().isPresent()
                        && FormerPrimary.leaderlessFor(s).compareTo(s.settings().ttl()) > 0
                        && !s.backingOff(TaskKind.CLONE)
                ? cloneSource(s, "trying to bootstrap (without leader)")
                : Optional.empty();
    }

    /** Clones the source of a standby cluster. Without one, only the methods marked no_leader can succeed. */
    private static Optional<Decision> cloneSource(Situation s, String why) {
        String from = s.source().map(source -> "from " + source.name()).orElse("(without leader)");
        return s.attempt(new Action.Clone(s.source(), from), why);
    }

    private static Optional<Decision> cloneFromMember(Situation s) {
        String leader = s.cluster().leader().orElseThrow().name().value();
        if (!s.leaderIsUp()) {
            return s.waitBecause("waiting for leader %s to be up before cloning".formatted(leader), SOON);
        }
        if (s.cluster().config().isEmpty()) {
            // Without the /config key, the standby would start with default parameters, and need a restart at once.
            return s.waitBecause(
                    "waiting for leader %s to write the config key before cloning".formatted(leader), SOON);
        }

        Optional<Upstream> replica = chooseCloneSource(s).flatMap(MemberView::asUpstream);
        if (replica.isPresent()) {
            return cloneFrom(s, replica.get(), "from replica '%s'");
        }
        return s.leaderMember()
                .flatMap(MemberView::asUpstream)
                .map(source -> cloneFrom(s, source, "from leader '%s'"))
                .orElseGet(() ->
                        s.waitBecause("cannot clone: leader %s has published no connection address".formatted(leader)));
    }

    static Optional<MemberView> chooseCloneSource(Situation s) {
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

    private static Optional<Decision> cloneFrom(Situation s, Upstream source, String format) {
        String from = format.formatted(source.name());
        return s.attempt(new Action.Clone(Optional.of(source), from), "trying to bootstrap " + from);
    }

    static Optional<Decision> afterInitDb(Situation s) {
        if (s.node().claim().isEmpty()
                || s.memory().leader().everLed()
                || !s.hasData()
                || !s.cluster().reachable()) {
            return Optional.empty();
        }
        if (ownsInitializeKey(s) && s.inStandbyCluster() && s.cluster().config().isEmpty()) {
            // The clone contains the source's saved dynamic configuration. If a restarted agent fell back on that copy,
            // it would promote this node.
            return s.then(
                    new Action.WriteConfig(Optional.empty()),
                    "the source has been cloned: writing the dynamic configuration");
        }
        if (ownsInitializeKey(s)) {
            return s.postgres()
                    .systemId()
                    .flatMap(id -> s.then(
                            new Action.RecordInitialize(id, s.node().claim()),
                            "initdb has finished: writing the system identifier to the initialize key"));
        }
        // After initdb, take the leader key without an election only if there has never been a leader. A missing
        // /status key does not prove that, because the DCS may have lost its data while another node was primary.
        boolean neverHadLeader =
                s.cluster().status().isEmpty() && s.memory().dcs().lastLeader().isEmpty();
        boolean recorded = s.cluster().systemId().isPresent() && !s.systemIdMismatch();
        if (neverHadLeader
                && recorded
                && s.nobodyLeads()
                && s.leaseHasTime()
                && s.node().guard().allowsLeading()) {
            return s.then(new Action.AcquireLeadership(), "initialized a new cluster: acquiring the leader key");
        }
        return Optional.empty();
    }
}
