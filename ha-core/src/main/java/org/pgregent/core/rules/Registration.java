package org.pgregent.core.rules;

import java.time.Duration;
import java.util.Optional;
import org.pgregent.core.decide.Action;
import org.pgregent.core.decide.Decision;
import org.pgregent.core.decide.Situation;
import org.pgregent.core.model.Lsn;
import org.pgregent.core.model.PostgresView.Control;
import org.pgregent.core.model.SystemId;
import org.pgregent.core.model.TaskKind;
import org.pgregent.core.model.TaskView;
import org.pgregent.core.model.Upstream;
import org.pgregent.core.model.Versioned;
import org.pgregent.core.race.FormerPrimary;

/** Registers an existing data directory when the DCS has lost the cluster's keys or never had them. */
final class Registration {

    private static final Duration SOON = Duration.ofSeconds(1);

    private Registration() {}

    /**
     * Writes the system identifier to a missing initialize key. A standby does so only if it was a member of this
     * cluster: if its primary has no agent or uses another scope, promoting it would create a second primary.
     */
    static Optional<Decision> registerAgain(Situation s) {
        Optional<Versioned<String>> key = s.cluster().initialize();
        boolean claimed = key.map(k -> k.value().isEmpty()).orElse(false);
        boolean alreadyRegistered = key.isPresent() && !claimed;
        if (!s.hasData()
                || !s.nobodyLeads()
                || s.postgres().systemId().isEmpty()
                || alreadyRegistered
                || Bootstrap.ownsInitializeKey(s)) {
            return Optional.empty();
        }
        SystemId id = s.postgres().systemId().get();
        if (s.paused()) {
            // The former cluster's history would keep an upgraded primary from taking the leader key.
            return s.postgres().isPrimary() && !claimed ? forgetFormerCluster(s, id) : Optional.empty();
        }
        return claimed ? preemptBootstrap(s, id, key.get().version()) : register(s, id);
    }

    private static Optional<Decision> preemptBootstrap(Situation s, SystemId id, String claim) {
        boolean mayRegister = s.postgres().isPrimary() || belongs(s, id);
        if (!mayRegister) {
            // Leave a stopped PostgreSQL stopped: once started as a standby, a former primary could not register.
            return s.postgres().isStopped()
                    ? s.waitBecause(
                            "another node is bootstrapping a new cluster: leaving the local data directory unchanged",
                            SOON)
                    : Optional.empty();
        }
        Optional<Decision> waitForUpstream = s.postgres().isPrimary() ? Optional.empty() : waitIfUpstreamRuns(s);
        return waitForUpstream.or(() -> s.then(
                new Action.RecordInitialize(id, Optional.of(claim)),
                ("an empty node is about to bootstrap a new cluster,"
                                + " but this node has data: registering its system ID %s instead")
                        .formatted(id)));
    }

    private static boolean belongs(Situation s, SystemId id) {
        return s.node().membership().here().equals(Optional.of(id));
    }

    private static Optional<Decision> register(Situation s, SystemId id) {
        boolean belongs = belongs(s, id);
        boolean wasPrimary = wasPrimary(s);
        Duration leaderless =
                s.now().since(s.memory().dcs().leaderlessSince().orElse(s.now().monotonicNanos()));
        boolean cascaded = s.postgres().upstream().filter(s.cluster()::isMember).isPresent();
        // The delay, in units of ttl/2, is shortest for known members, so that they write the initialize key first.
        int halfTtls = hasAnotherSystemId(s, id) ? 4 : belongs && !cascaded ? 1 : 2;
        Duration delay = s.settings().ttl().multipliedBy(halfTtls).dividedBy(2);
        // An existing standby may found a standby cluster, because that promotes nothing.
        boolean foundsStandbyCluster = s.inStandbyCluster() && !belongs;
        // A running primary registers without delay, because it may have WAL that the other nodes lack.
        if (!s.postgres().isPrimary()
                && !wasUpgraded(s, id)
                && !foundsStandbyCluster
                && leaderless.compareTo(delay) <= 0) {
            return s.waitBecause("No initialize key in DCS; waiting for the primary to register", SOON);
        }
        boolean mistyped =
                s.postgres().isStopped() && s.node().membership().elsewhere().equals(Optional.of(id));
        if (!belongs && !foundsStandbyCluster && (!wasPrimary || mistyped)) {
            return exitAsNonMember(s);
        }
        return (wasPrimary ? forgetFormerCluster(s, id) : waitIfUpstreamRuns(s))
                .or(() -> s.then(
                        new Action.ClaimInitialize(id.value()),
                        "the DCS has no initialize key: registering system ID " + id));
    }

    private static boolean wasPrimary(Situation s) {
        boolean isStoppedPrimary = s.postgres().isStopped()
                && !s.postgres().standbySignal()
                && s.postgres().control().map(Control::wasPrimary).orElse(false);
        return s.postgres().isPrimary() || isStoppedPrimary;
    }

    private static boolean hasAnotherSystemId(Situation s, SystemId id) {
        return s.node().membership().here().isPresent() && !belongs(s, id);
    }

    /**
     * Detects pg_upgrade, after which an operator deletes only the initialize key. If the DCS is empty, a changed
     * system ID means that the data directory was replaced. A new data_dir has a new state directory, which lacks the
     * former ID. The sign is then that pg_upgrade continues the WAL positions of the former cluster on timeline 1.
     */
    private static boolean wasUpgraded(Situation s, SystemId id) {
        Optional<Lsn> end = s.postgres().isPrimary()
                ? s.postgres().wal().position()
                : s.postgres().shutdownCheckpoint();
        boolean continuesOnFirstTimeline = s.node().membership().here().isEmpty()
                && s.node().membership().elsewhere().isEmpty()
                && s.postgres()
                        .control()
                        .filter(control -> control.timeline().number() == 1)
                        .isPresent()
                && s.cluster().timeline().filter(last -> last.number() > 1).isPresent()
                && end.flatMap(own -> s.cluster().optime().filter(own::isAfter)).isPresent();
        return wasPrimary(s) && !s.cluster().isBlank() && (hasAnotherSystemId(s, id) || continuesOnFirstTimeline);
    }

    private static Optional<Decision> forgetFormerCluster(Situation s, SystemId id) {
        return wasUpgraded(s, id)
                        && (s.cluster().history().isPresent()
                                || s.cluster().status().isPresent())
                ? s.then(
                        new Action.ForgetFormerCluster(id),
                        ("the system ID has changed to %s, as after pg_upgrade:"
                                        + " deleting the former cluster's state from the DCS")
                                .formatted(id))
                : Optional.empty();
    }

    private static Optional<Decision> exitAsNonMember(Situation s) {
        boolean ofAnotherScope = s.node().membership().elsewhere().isPresent();
        String why = ofAnotherScope
                ? "No initialize key in DCS and this node's data belongs to"
                        + " a cluster of another scope or namespace, aborting start"
                : "No initialize key in DCS and PostgreSQL is running as replica, aborting start";
        String remedy = ". PostgreSQL was not touched. Start the agent on the primary first;"
                + " if it is running, compare scope, namespace and the"
                + " DCS address in its configuration with those of this node";
        String renamed = ". If scope or namespace were changed on purpose for the whole cluster,"
                + " delete the file 'cluster' in regent.state_dir";
        return s.then(new Action.Exit(1, why + remedy + (ofAnotherScope ? renamed : "")), why);
    }

    /**
     * Does not write the initialize key while this standby's upstream runs but is not a member in this DCS, because
     * this node may have the wrong DCS address. An upstream that is a member writes the key itself.
     */
    private static Optional<Decision> waitIfUpstreamRuns(Situation s) {
        Optional<String> otherDcs = FormerPrimary.checkOtherDcs(s);
        if (otherDcs.isPresent()) {
            return s.waitBecause("No initialize key in DCS, and " + otherDcs.get(), SOON);
        }
        Optional<Upstream> upstream = s.postgres().upstream();
        if (s.inStandbyCluster() || upstream.filter(s.cluster()::isMember).isPresent()) {
            return Optional.empty();
        }
        String where = upstream.map(u -> u.host() + ":" + u.port()).orElse("its primary");
        String upstreamRuns = ("No initialize key in DCS, and this standby's upstream (%s) is running:"
                                + " not registering. Start the agent there, or compare")
                        .formatted(where)
                + " its DCS address with this node's. If that server should no longer be a primary, stop it";
        if (s.postgres().isStreaming()) {
            return s.waitBecause(upstreamRuns);
        }
        if (upstream.isEmpty()) {
            return Optional.empty();
        }
        Optional<TaskView> probe = s.node()
                .task()
                .filter(t -> t.kind() == TaskKind.PROBE_UPSTREAM)
                .filter(t -> s.isRecent(t.endedNanos(), s.settings().loopWait()));
        if (probe.isEmpty()) {
            return s.start(
                    new Action.ProbeUpstream(upstream.get()),
                    ("No initialize key in DCS:"
                                    + " checking whether this standby's upstream (%s) is running before registering")
                            .formatted(where));
        }
        return probe.get().phase() == TaskView.Phase.DONE ? s.waitBecause(upstreamRuns) : Optional.empty();
    }
}
