package org.pgregent.launcher.it;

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
import org.pgregent.launcher.demo.DemoNode;

/**
 * Makes each part of the primary's node fail, one after the other on the same cluster. A writer on every node writes whenever
 * PostgreSQL accepts it. At every fault the old node's last acknowledgement must come before the new node's first.
 */
@Tag("long")
@Timeout(900)
class PrimaryFaultsIT {

    private static DemoNode writing(ClusterHarness harness) throws Exception {
        DemoNode leader = harness.leader();
        harness.startWriters();
        harness.await("acknowledgements", () -> harness.writer(leader).acks().size() >= 50);
        return leader;
    }

    /** Waits until another node leads and accepts writes, and checks that the old PostgreSQL was dead by then. */
    private static DemoNode failedOver(ClusterHarness harness, DemoNode old, long since, String what) throws Exception {
        DemoNode next = harness.awaitLeaderOtherThan(old);
        assertThat(harness.cluster().isPostgresAlive(old)).isFalse();
        harness.awaitWritesOn(next, since);
        long gap = harness.assertOneAfterTheOther(old, next, since);
        System.out.printf("MEASURED %s: no writes for %.2f s%n", what, gap / 1e9);
        return next;
    }

    private static void back(ClusterHarness harness, DemoNode old) throws Exception {
        harness.start(old);
        harness.awaitWhole();
        assertThat(harness.isStandby(old)).isTrue();
    }

    private static String timeline(ClusterHarness harness, DemoNode node) throws Exception {
        return harness.answer(node, "SELECT timeline_id FROM pg_control_checkpoint()");
    }

    private static String postmaster(DemoNode node) throws IOException {
        return Files.readAllLines(node.dataDir().resolve("postmaster.pid")).get(0);
    }

    @Test
    void noKilledProcessCausesASecondPrimary() throws Exception {
        try (ClusterHarness harness = ClusterHarness.create("primary-faults", 3, ClusterHarness.STEADY)
                .withOpenStore()
                .started()) {
            DemoNode first = writing(harness);
            aKilledPostgresIsStartedAgainWhereItWas(harness, first);
            aKilledGuardIsReplacedAndNothingElseHappens(harness, first);
            DemoNode second = thePostgresOfAKilledAgentIsKilledBeforeAnotherNodeLeads(harness, first);
            DemoNode third = thePostgresOfAFrozenAgentIsKilledAndTheAgentFollowsWhenItWakes(harness, second);
            aStoppedBackendOfAKilledAgentIsDeadBeforeAnotherNodeLeads(harness, third);
            inPauseAKilledAgentLeavesPostgresAlone(harness, harness.leader());
        }
    }

    private static void aKilledPostgresIsStartedAgainWhereItWas(ClusterHarness harness, DemoNode leader)
            throws Exception {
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
        harness.awaitWhole();
    }

    private static void aKilledGuardIsReplacedAndNothingElseHappens(ClusterHarness harness, DemoNode leader)
            throws Exception {
        Path pid = leader.stateDir().resolve("guard").resolve("pid");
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
        harness.awaitWritesOn(leader, killed + ClusterHarness.PAST_ANY_LEASE_NANOS);
        assertThat(harness.leader()).isEqualTo(leader);
    }

    /** Here a replacement guard kills PostgreSQL. Another test below checks the same with a node's first guard. */
    private static DemoNode thePostgresOfAKilledAgentIsKilledBeforeAnotherNodeLeads(
            ClusterHarness harness, DemoNode old) throws Exception {
        long killed = System.nanoTime();
        harness.killAgent(old);

        DemoNode next = failedOver(harness, old, killed, "agent killed after its guard");
        back(harness, old);
        return next;
    }

    private static DemoNode thePostgresOfAFrozenAgentIsKilledAndTheAgentFollowsWhenItWakes(
            ClusterHarness harness, DemoNode old) throws Exception {
        long frozen = System.nanoTime();
        harness.freezeAgent(old);

        DemoNode next = failedOver(harness, old, frozen, "agent frozen");
        harness.thawAgent(old);
        harness.awaitWhole();
        assertThat(harness.leader()).isEqualTo(next);
        harness.assertOneAfterTheOther(old, next, frozen);
        return next;
    }

    private static void aStoppedBackendOfAKilledAgentIsDeadBeforeAnotherNodeLeads(ClusterHarness harness, DemoNode old)
            throws Exception {
        long backend = Long.parseLong(harness.answer(
                old,
                "SELECT pid FROM pg_stat_activity WHERE query LIKE 'INSERT INTO acks%' AND pid <> pg_backend_pid()"));

        long killed = System.nanoTime();
        ClusterHarness.signal("STOP", backend);
        harness.killAgent(old);

        failedOver(harness, old, killed, "agent killed, backend stopped");
        assertThat(ClusterHarness.isDead(backend)).isTrue();
        back(harness, old);
    }

    private static void inPauseAKilledAgentLeavesPostgresAlone(ClusterHarness harness, DemoNode leader)
            throws Exception {
        harness.configure(config -> {
            config.put("pause", true);
            return config;
        });
        harness.await("the leader has seen the pause", () -> harness.client()
                .document(leader, "/patroni")
                .map(d -> d.get("pause"))
                .equals(Optional.of(true)));
        harness.await("the guard is disarmed", () -> harness.client()
                .document(leader, "/regent/explain")
                .map(d -> d.get("guard_armed"))
                .equals(Optional.of(false)));

        long killed = System.nanoTime();
        harness.killAgent(leader);

        // PostgreSQL goes on, and no other node is promoted.
        harness.awaitWritesOn(leader, killed + ClusterHarness.PAST_ANY_LEASE_NANOS);
        for (DemoNode other : harness.nodesBut(leader)) {
            assertThat(harness.isStandby(other)).isTrue();
            assertThat(harness.writer(other).firstAfter(killed)).isEmpty();
        }
    }

    /** In the second round the agent is killed at about the time at which it moves the leader key to a lease with the new ttl. */
    @Test
    void anAgentThatIsBackInTimeGoesOnWithTheSamePostgresAlsoAfterTtlWasChanged() throws Exception {
        // The ttl is so long that the agent is back before the guard's deadline, even on a slow machine.
        try (ClusterHarness harness = ClusterHarness.create("agent-restarted", 3, ClusterHarness.LASTING)
                .withOpenStore()
                .started()) {
            DemoNode leader = writing(harness);
            String postmaster = postmaster(leader);
            // After the deadline that the guard had when the agent was killed.
            restarted(harness, leader, postmaster, 65);
            assertThat(timeline(harness, leader)).isEqualTo("1");

            harness.configure(config -> {
                config.put("ttl", 90);
                return config;
            });
            harness.await("the leader remembers it", () -> Files.readString(
                            leader.dataDir().resolve("patroni.dynamic.json"))
                    .matches("(?s).*\"ttl\":\\s*90.*"));
            restarted(harness, leader, postmaster, 15);
            for (DemoNode other : harness.nodesBut(leader)) {
                assertThat(harness.writer(other).acks()).isEmpty();
            }
        }
    }

    private static void restarted(ClusterHarness harness, DemoNode leader, String postmaster, long seconds)
            throws Exception {
        long killed = System.nanoTime();
        harness.killAgent(leader);
        harness.start(leader);

        harness.await(
                "it leads again",
                () -> harness.client().status(leader, "/primary").equals(Optional.of(200)));
        harness.awaitWritesOn(leader, killed + TimeUnit.SECONDS.toNanos(seconds));
        assertThat(postmaster(leader)).as(harness.logsOf(leader)).isEqualTo(postmaster);
        assertThat(harness.leader()).as(harness.logsOf(leader)).isEqualTo(leader);
    }
}
