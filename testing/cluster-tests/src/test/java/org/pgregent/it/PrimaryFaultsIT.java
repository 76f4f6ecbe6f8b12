package org.pgregent.it;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.util.Optional;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.parallel.Execution;
import org.junit.jupiter.api.parallel.ExecutionMode;
import org.pgregent.host.StateEntry;
import org.pgregent.launcher.demo.DemoNode;

/**
 * Kills or freezes each process on the primary's node in turn, on one cluster. A client on every node writes whenever
 * PostgreSQL accepts writes. In every failover, the old primary's last acknowledgement must precede the new primary's
 * first.
 */
@Tag("guard")
@Execution(ExecutionMode.CONCURRENT)
@Timeout(900)
class PrimaryFaultsIT {

    private static DemoNode startWritersAndGetLeader(ClusterHarness harness) throws Exception {
        DemoNode leader = harness.leader();
        harness.startWriters();
        harness.await("acknowledgements", () -> harness.writer(leader).acks().size() >= 50);
        return leader;
    }

    /** Waits until another node leads and accepts writes, and checks that the old PostgreSQL was dead by then. */
    private static DemoNode awaitFailover(ClusterHarness harness, DemoNode old, long since, String what)
            throws Exception {
        DemoNode next = harness.awaitLeaderOtherThan(old);
        assertThat(harness.isPostgresAlive(old)).isFalse();
        harness.awaitWritesOn(next, since);
        long gap = harness.assertNoSplitBrain(old, next, since);
        System.out.printf("MEASURED %s: no writes for %.2f s%n", what, gap / 1e9);
        return next;
    }

    private static void rejoinAsStandby(ClusterHarness harness, DemoNode old) throws Exception {
        harness.start(old);
        harness.awaitAllStreaming();
        assertThat(harness.isStandby(old)).isTrue();
    }

    private static String timeline(ClusterHarness harness, DemoNode node) throws Exception {
        return harness.awaitValue(node, "SELECT timeline_id FROM pg_control_checkpoint()");
    }

    private static String postmaster(DemoNode node) throws IOException {
        return Files.readAllLines(node.dataDir().resolve("postmaster.pid")).get(0);
    }

    @Test
    void noKilledProcessCausesASecondPrimary() throws Exception {
        try (ClusterHarness harness = ClusterHarness.create("primary-faults", 3, ClusterHarness.SHORT_TTL)
                .withUnauthenticatedDcs()
                .started()) {
            DemoNode first = startWritersAndGetLeader(harness);
            harness.allowLostTail("an asynchronous primary is killed");
            aKilledPostgresIsRestartedInPlace(harness, first);
            aKilledGuardIsReplacedAndNothingElseHappens(harness, first);
            DemoNode second = thePostgresOfAKilledAgentIsKilledBeforeAnotherNodeLeads(harness, first);
            DemoNode third = thePostgresOfAFrozenAgentIsKilledAndTheAgentFollowsWhenItResumes(harness, second);
            aStoppedBackendOfAKilledAgentIsDeadBeforeAnotherNodeLeads(harness, third);
            inPauseAKilledAgentLeavesPostgresAlone(harness, harness.leader());
        }
    }

    private static void aKilledPostgresIsRestartedInPlace(ClusterHarness harness, DemoNode leader) throws Exception {
        String before = timeline(harness, leader);

        long killed = System.nanoTime();
        harness.killPostgres(leader);

        harness.awaitWritesOn(leader, killed + TimeUnit.MILLISECONDS.toNanos(500));
        long last = 0;
        long gap = 0;
        for (DirectWriter.Ack ack : harness.writer(leader).acks()) {
            gap = last == 0 ? 0 : Math.max(gap, ack.nanos() - last);
            last = ack.nanos();
        }
        System.out.printf("MEASURED PostgreSQL killed: no writes for %.2f s%n", gap / 1e9);
        assertThat(harness.leader()).isEqualTo(leader);
        assertThat(timeline(harness, leader)).isEqualTo(before);
        harness.awaitAllStreaming();
    }

    private static void aKilledGuardIsReplacedAndNothingElseHappens(ClusterHarness harness, DemoNode leader)
            throws Exception {
        Path pid = StateEntry.GUARD.in(leader.stateDir()).resolve("pid");
        String before = Files.readString(pid);

        long killed = System.nanoTime();
        harness.killGuard(leader);

        harness.await("another guard", () -> {
            try {
                return !Files.readString(pid).equals(before);
            } catch (NoSuchFileException notYet) {
                return false;
            }
        });
        harness.awaitWritesOn(leader, killed + ClusterHarness.LEASE_EXPIRY_NANOS);
        assertThat(harness.leader()).isEqualTo(leader);
    }

    /**
     * Kills the leader's agent and checks that the guard (the separate process that kills PostgreSQL when the lease
     * expires) does so before another node becomes the leader. The previous test step killed the guard, so this step
     * tests the replacement guard that the agent started.
     */
    private static DemoNode thePostgresOfAKilledAgentIsKilledBeforeAnotherNodeLeads(
            ClusterHarness harness, DemoNode old) throws Exception {
        long killed = System.nanoTime();
        harness.killAgent(old);

        DemoNode next = awaitFailover(harness, old, killed, "agent killed after its guard");
        rejoinAsStandby(harness, old);
        return next;
    }

    private static DemoNode thePostgresOfAFrozenAgentIsKilledAndTheAgentFollowsWhenItResumes(
            ClusterHarness harness, DemoNode old) throws Exception {
        long frozen = System.nanoTime();
        harness.freezeAgent(old);

        DemoNode next = awaitFailover(harness, old, frozen, "agent frozen");
        harness.thawAgent(old);
        harness.awaitAllStreaming();
        assertThat(harness.leader()).isEqualTo(next);
        harness.assertNoSplitBrain(old, next, frozen);
        return next;
    }

    private static void aStoppedBackendOfAKilledAgentIsDeadBeforeAnotherNodeLeads(ClusterHarness harness, DemoNode old)
            throws Exception {
        long backend = Long.parseLong(harness.awaitValue(
                old,
                "SELECT pid FROM pg_stat_activity WHERE query LIKE 'INSERT INTO acks%' AND pid <> pg_backend_pid()"));

        long killed = System.nanoTime();
        ClusterHarness.signal("STOP", backend);
        harness.killAgent(old);

        awaitFailover(harness, old, killed, "agent killed, backend stopped");
        assertThat(ClusterHarness.isDead(backend)).isTrue();
        rejoinAsStandby(harness, old);
    }

    private static void inPauseAKilledAgentLeavesPostgresAlone(ClusterHarness harness, DemoNode leader)
            throws Exception {
        harness.configure(config -> {
            config.put("pause", true);
            return config;
        });
        harness.await("the leader to report maintenance mode", () -> harness.client()
                .document(leader, "/patroni")
                .map(d -> d.get("pause"))
                .equals(Optional.of(true)));
        harness.await("the guard to be disarmed", () -> harness.client()
                .document(leader, "/regent/explain")
                .map(d -> d.get("guard_armed"))
                .equals(Optional.of(false)));

        long killed = System.nanoTime();
        harness.killAgent(leader);

        // PostgreSQL keeps accepting writes, and no other node is promoted.
        harness.awaitWritesOn(leader, killed + ClusterHarness.LEASE_EXPIRY_NANOS);
        for (DemoNode other : harness.nodesExcept(leader)) {
            assertThat(harness.isStandby(other)).isTrue();
            assertThat(harness.writer(other).firstAfter(killed)).isEmpty();
        }
    }

    /**
     * Kills and restarts the leader's agent twice; PostgreSQL must keep running as primary both times. The second kill
     * comes just after a ttl change, at about the moment when the agent moves the leader key to a lease with the new
     * ttl.
     */
    @Test
    void aQuickAgentRestartKeepsPostgresRunningEvenAfterATtlChange() throws Exception {
        // Use a long ttl, so that even on a slow machine the killed agent is running again before its lease expires and
        // the guard process kills PostgreSQL.
        try (ClusterHarness harness = ClusterHarness.create("agent-restarted", 3, ClusterHarness.LONG_TTL)
                .withUnauthenticatedDcs()
                .started()) {
            DemoNode leader = startWritersAndGetLeader(harness);
            String postmaster = postmaster(leader);
            // Restart the agent and check that writes continue for 65 s. That exceeds the 60 s ttl, so the guard
            // process would have killed PostgreSQL if the new agent had not extended its deadline.
            restartAgent(harness, leader, postmaster, 65);
            assertThat(timeline(harness, leader)).isEqualTo("1");

            harness.configure(config -> {
                config.put("ttl", 90);
                return config;
            });
            harness.await("the new ttl in patroni.dynamic.json", () -> Files.readString(
                            leader.dataDir().resolve("patroni.dynamic.json"))
                    .matches("(?s).*\"ttl\":\\s*90.*"));
            restartAgent(harness, leader, postmaster, 15);
            for (DemoNode other : harness.nodesExcept(leader)) {
                assertThat(harness.writer(other).acks()).isEmpty();
            }
        }
    }

    private static void restartAgent(ClusterHarness harness, DemoNode leader, String postmaster, long seconds)
            throws Exception {
        long killed = System.nanoTime();
        harness.killAgent(leader);
        harness.start(leader);

        harness.await("the restarted agent to be the leader again", () -> harness.status(leader, "/primary")
                .equals(Optional.of(200)));
        harness.awaitWritesOn(leader, killed + TimeUnit.SECONDS.toNanos(seconds));
        assertThat(postmaster(leader)).as(harness.logsOf(leader)).isEqualTo(postmaster);
        assertThat(harness.leader()).as(harness.logsOf(leader)).isEqualTo(leader);
    }
}
