package org.pgregent.core.rules;

import java.time.Duration;
import java.util.Optional;
import org.pgregent.core.decide.Action;
import org.pgregent.core.decide.Decision;
import org.pgregent.core.decide.Memory;
import org.pgregent.core.decide.Situation;
import org.pgregent.core.model.PostgresView.Control;
import org.pgregent.core.model.SystemId;
import org.pgregent.core.model.TaskKind;
import org.pgregent.core.model.TaskView;
import org.pgregent.core.model.Upstream;
import org.pgregent.core.model.Versioned;
import org.pgregent.core.race.FormerPrimary;

/** The store has forgotten the cluster, or never knew it, and this node has its data. */
final class Registration {

    private static final Duration SOON = Duration.ofSeconds(1);

    private Registration() {}

    /**
     * The store has no system identifier, and no node leads. Only a node that belonged to this cluster may speak for it. Example: n2 is a
     * standby of n1, and only n2's agent runs, or its file names the wrong scope. Registered and promoted, n2 would be a second primary.
     */
    static Optional<Decision> registerAgain(Situation s) {
        Optional<Versioned<String>> key = s.cluster().initialize();
        boolean claimed = key.map(k -> k.value().isEmpty()).orElse(false);
        if (!s.hasData()
                || !s.nobodyLeads()
                || s.postgres().systemId().isEmpty()
                || key.isPresent() && !claimed
                || Bootstrap.claimIsMine(s)) {
            return Optional.empty();
        }
        SystemId id = s.postgres().systemId().get();
        return claimed ? insteadOfTheClaim(s, id, key.get().version()) : register(s, id);
    }

    private static Optional<Decision> insteadOfTheClaim(Situation s, SystemId id, String claim) {
        boolean mayRegister = s.postgres().isPrimary() || belongs(s, id);
        if (!mayRegister) {
            // After a start as standby, a former primary could not be told from a standby that was never a member.
            return s.postgres().isStopped()
                    ? s.waitBecause("another node is making a new cluster: the data here stays as it is", SOON)
                    : Optional.empty();
        }
        Optional<Decision> there = s.postgres().isPrimary() ? Optional.empty() : upstreamIsThere(s);
        return there.or(() -> s.then(
                new Action.RecordInitialize(id, Optional.of(claim)),
                "a node without data is about to make a new cluster, and this node has the data of system ID %s: registering that"
                        .formatted(id),
                raceFromNowOn(s)));
    }

    private static boolean belongs(Situation s, SystemId id) {
        return s.node().membership().here().equals(Optional.of(id));
    }

    private static Optional<Decision> register(Situation s, SystemId id) {
        boolean belongs = belongs(s, id);
        boolean wasPrimary = s.postgres().isPrimary()
                || s.postgres().isStopped()
                        && !s.postgres().standbySignal()
                        && s.postgres().control().map(Control::wasPrimary).orElse(false);
        // After pg_upgrade a person removes the initialize key alone. A blank store has lost its data, and this node
        // has another folder.
        Optional<SystemId> before = s.node().membership().here().filter(known -> !known.equals(id));
        boolean upgraded = wasPrimary && before.isPresent() && !s.cluster().isBlank();
        Duration leaderless = s.now()
                .since(s.memory().store().leaderlessSince().orElse(s.now().monotonicNanos()));
        boolean cascaded = s.postgres().upstream().filter(s.cluster()::isMember).isPresent();
        // In half ttls: a node that belonged to the cluster comes before one whose data was never registered, or is of
        // another cluster.
        int halves = before.isPresent() ? 4 : belongs && !cascaded ? 1 : 2;
        Duration patience = s.settings().ttl().multipliedBy(halves).dividedBy(2);
        // A running primary goes first: it has what the others may lack. They wait for it.
        if (!s.postgres().isPrimary() && !upgraded && leaderless.compareTo(patience) <= 0) {
            return s.waitBecause("No initialize key in DCS; waiting for the primary to register", SOON);
        }
        boolean mistyped =
                s.postgres().isStopped() && s.node().membership().elsewhere().equals(Optional.of(id));
        if (!belongs && (!wasPrimary || mistyped)) {
            return stranger(s);
        }
        if (upgraded
                && (s.cluster().history().isPresent() || s.cluster().status().isPresent())) {
            return s.then(
                    new Action.ForgetFormerCluster(),
                    "the data has system ID %s now, and %s before: deleting what the store tells of that"
                            .formatted(id, before.get()));
        }
        return (wasPrimary ? Optional.<Decision>empty() : upstreamIsThere(s))
                .or(() -> s.then(
                        new Action.ClaimInitialize(id.value()),
                        "the store has no initialize key: registering system ID " + id,
                        raceFromNowOn(s)));
    }

    /** The race waits until the members have written their keys, too: one of them may have more WAL. */
    private static Memory raceFromNowOn(Situation s) {
        return s.memory().with(s.memory().store().withLeaderlessSince(s.now().monotonicNanos()));
    }

    private static Optional<Decision> stranger(Situation s) {
        boolean ofAnotherScope = s.node().membership().elsewhere().isPresent();
        String why = ofAnotherScope
                ? "No initialize key in DCS and this node's data belongs to a cluster of another scope or namespace, aborting start"
                : "No initialize key in DCS and PostgreSQL is running as replica, aborting start";
        String remedy =
                ". PostgreSQL is left as it is. Start the agent on the primary first; if it runs, compare scope, namespace and the"
                        + " store's address in its configuration with those of this node";
        String renamed =
                ". If they were changed on purpose for the whole cluster, delete the file 'cluster' in regent.state_dir";
        return s.then(new Action.End(1, why + remedy + (ofAnotherScope ? renamed : "")), why);
    }

    /** Its primary may be a member in another store: then the address of the store is wrong here. A member of this store speaks for itself. */
    private static Optional<Decision> upstreamIsThere(Situation s) {
        Optional<String> ofAnother = FormerPrimary.isInAnotherStore(s);
        if (ofAnother.isPresent()) {
            return s.waitBecause("No initialize key in DCS, and " + ofAnother.get(), SOON);
        }
        Optional<Upstream> upstream = s.postgres().upstream();
        if (upstream.filter(s.cluster()::isMember).isPresent()) {
            return Optional.empty();
        }
        String where = upstream.map(u -> u.host() + ":" + u.port()).orElse("its primary");
        String there =
                "No initialize key in DCS, and %s, which this replica follows, is there: not registering. Start the agent there, or compare"
                                .formatted(where)
                        + " the store's address in its configuration with this one's. If that PostgreSQL is no primary any more, stop it";
        if (s.postgres().isStreaming()) {
            return s.waitBecause(there);
        }
        if (upstream.isEmpty()) {
            return Optional.empty();
        }
        Optional<TaskView> asked = s.node()
                .task()
                .filter(t -> t.kind() == TaskKind.ASK_UPSTREAM)
                .filter(t -> t.endedNanos()
                        .map(end -> s.now().since(end).compareTo(s.settings().loopWait()) < 0)
                        .orElse(false));
        if (asked.isEmpty()) {
            return s.start(
                    new Action.AskUpstream(upstream.get()),
                    "No initialize key in DCS: asking %s, which this replica follows, before registering"
                            .formatted(where));
        }
        return asked.get().phase() == TaskView.Phase.DONE ? s.waitBecause(there) : Optional.empty();
    }
}
