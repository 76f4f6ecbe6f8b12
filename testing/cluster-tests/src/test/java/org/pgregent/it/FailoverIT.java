package org.pgregent.it;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.List;
import java.util.Optional;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.pgregent.launcher.demo.DemoNode;

@Tag("current")
@Tag("failover")
@Timeout(600)
class FailoverIT {

    /**
     * Kills the primary's agent and PostgreSQL together. Another node must take over without a split brain, the old
     * primary must rejoin, and HAProxy must find the new primary through the health checks.
     */
    @Test
    void failsOverAfterACrashAndAfterACleanShutdown() throws Exception {
        try (ClusterHarness harness = ClusterHarness.running("failover", 3);
                Haproxy proxy = Haproxy.inFrontOf(harness)) {
            DemoNode old = harness.leader();
            proxy.awaitRoutes(old, harness.nodesExcept(old));
            List<DirectWriter> writers = harness.startWriters();
            harness.allowLostTail("an asynchronous primary is killed");
            harness.await("acknowledgements", () -> harness.writer(old).acks().size() >= 100);

            long killed = System.nanoTime();
            harness.killAgentAndPostgres(old);
            DemoNode next = harness.awaitLeaderOtherThan(old);
            harness.await(
                    "a write on " + next.name(),
                    () -> harness.writer(next).last().isPresent());

            harness.assertNoSplitBrain(old, next);
            long lastOld = harness.writer(old).last().orElseThrow().nanos();
            long firstNew = harness.writer(next).acks().get(0).nanos();
            harness.await("200 from /primary on the new primary", () -> harness.status(next, "/primary")
                    .equals(Optional.of(200)));
            System.out.printf(
                    "MEASURED agent and PostgreSQL killed: no writes for %.2f s%n", (firstNew - killed) / 1e9);

            DemoNode third = harness.nodes().stream()
                    .filter(node -> !node.equals(old) && !node.equals(next))
                    .findFirst()
                    .orElseThrow();
            proxy.awaitRoutes(next, List.of(third));

            harness.start(old);
            harness.awaitAllStreaming();
            proxy.awaitRoutes(next, List.of(old, third));
            assertThat(harness.isStandby(old)).isTrue();
            harness.await("200 from /replica on the old primary", () -> harness.status(old, "/replica")
                    .equals(Optional.of(200)));
            assertThat(writers.stream()
                            .filter(writer -> !writer.acks().isEmpty())
                            .map(DirectWriter::node))
                    .containsExactlyInAnyOrder(old, next);
            // The old primary has acknowledged no further write, and it replicates the new primary's rows.
            assertThat(harness.writer(old).last().orElseThrow().nanos()).isEqualTo(lastOld);
            DirectWriter.Ack ack = harness.writer(next).last().orElseThrow();
            harness.await("the new rows on " + old.name(), () -> harness.query(
                            old, "SELECT 1 FROM acks WHERE node = '" + ack.node() + "' AND number = " + ack.number())
                    .isPresent());
            aTerminatedAgentFailsOverAndExitsWithZero(harness, next);
        }
    }

    /**
     * On a clean shutdown the agent releases the leader key at once, so the failover does not wait for the lease to
     * expire.
     */
    private static void aTerminatedAgentFailsOverAndExitsWithZero(ClusterHarness harness, DemoNode old)
            throws Exception {
        long terminated = System.nanoTime();
        assertThat(harness.terminate(old)).isZero();
        assertThat(harness.isPostgresAlive(old)).isFalse();
        DemoNode next = harness.awaitLeaderOtherThan(old);
        harness.awaitWritesOn(next, terminated);

        System.out.printf(
                "MEASURED clean hand-over: no writes for %.2f s%n",
                harness.assertNoSplitBrain(old, next, terminated) / 1e9);
        // The standbys had received all WAL before the leader key was deleted, so no acknowledged row may be missing.
        DirectWriter.Ack lastOld = harness.writer(old).last().orElseThrow();
        String rows = harness.awaitValue(
                next, "SELECT count(*) FROM acks WHERE node = '" + old.name() + "' AND number <= " + lastOld.number());
        assertThat(Integer.parseInt(rows))
                .isGreaterThanOrEqualTo(harness.writer(old).acks().size());
        harness.await("the history to name the shutdown", () -> CtlProgram.viaDcs(
                        next, "", "history", "--causes", "-f", "tsv")
                .stdout()
                .contains(old.name() + " gave up the leader key"));
    }
}
