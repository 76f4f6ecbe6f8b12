package org.pgregent.it;

import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import java.io.IOException;
import java.util.Optional;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.pgregent.dcs.testkit.TestedPostgres;
import org.pgregent.launcher.demo.DemoNode;

/** A failover with a rewind. bin/test repeats it on every major version of PostgreSQL that docs/agent.md lists. */
@Tag("versions")
@Tag("failover")
@Tag("rejoin")
@Tag("switchover")
@Timeout(900)
class PostgresVersionsIT {

    private static final String SYNCHRONOUS =
            "{\"postgresql\": {\"parameters\": {\"synchronous_standby_names\": \"ANY 1 (*)\"}}}";

    static void assumeAtLeast(int version) throws IOException {
        assumeTrue(TestedPostgres.major() >= version, "this test needs PostgreSQL " + version + " or later");
    }

    @Test
    void failsOverRewindsTheOldPrimaryAndSwitchesBackWithoutLosingARow() throws Exception {
        int version = TestedPostgres.major();
        try (ClusterHarness harness = ClusterHarness.create("postgres-" + version, 3, ClusterHarness.SHORT_TTL)
                // With primary_start_timeout 0, the agent does not restart a crashed primary, and another node takes
                // over at once.
                .withDynamic("primary_start_timeout", 0)
                .started()) {
            DemoNode old = harness.leader();
            assertThat(harness.awaitValue(old, "SHOW server_version_num")).startsWith(version + "00");
            harness.startWriters();
            // With synchronous replication the failover must not lose an acknowledged row.
            assertThat(SwitchoverIT.request(old, "PATCH", "/config", SYNCHRONOUS))
                    .startsWith("200 ");
            harness.await("commits that wait for a standby", () -> harness.query(old, "SHOW synchronous_standby_names")
                    .equals(Optional.of("ANY 1 (*)")));
            harness.awaitWritesOn(old, System.nanoTime());

            // Create a table whose WAL reaches no standby, so that the old primary diverges and needs pg_rewind after
            // the failover.
            RejoinIT.stopSendingWal(harness, old);
            harness.execute(old, "SET synchronous_commit TO local; CREATE TABLE only_there ()");
            // Kill the agent too. It would restart PostgreSQL as a standby, from which the next leader may still stream
            // the missing WAL.
            harness.killAgentAndPostgres(old);
            DemoNode next = harness.awaitLeaderOtherThan(old);
            harness.start(old);
            harness.awaitAllStreaming();
            harness.awaitInLog(old, "running pg_rewind from");

            assertThat(SwitchoverIT.requestHandover(
                            harness, next, "/switchover", SwitchoverIT.switchoverBody(next, old)))
                    .isEqualTo("200 Successfully switched over to \"%s\"".formatted(old.name()));
            harness.awaitAllStreaming();
            assertThat(SwitchoverIT.missingRows(harness, old)).isEmpty();

            harness.killPostgres(old);
            assertThat(SwitchoverIT.missingRows(harness, harness.awaitLeaderOtherThan(old)))
                    .isEmpty();
        }
    }
}
