package org.pgregent.it;

import static org.assertj.core.api.Assertions.assertThat;

import java.nio.file.Files;
import java.util.List;
import java.util.Map;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import org.pgregent.host.StateEntry;
import org.pgregent.launcher.demo.DemoNode;

/** Tests that a three-node cluster recovers from operator mistakes and from a second failure during recovery. */
@Tag("rejoin")
@Tag("slots")
class OperatorBadDaysIT extends SharedCluster {
    @Override
    ClusterHarness create(String name) throws Exception {
        return ClusterHarness.create(name, 3, ClusterHarness.SHORT_TTL);
    }

    private DemoNode otherStandby() {
        return harness.nodesExcept(primary).get(1);
    }

    @Test
    void aStandbyIsPromotedManually() throws Exception {
        harness.allowSecondPrimary("the operator promotes a standby");
        awaitInLogAfter(standby, () -> shell(standby, "pg_ctl promote -W -s -D data"), "pg_rewind exit code=0");

        assertPrimaryUndisturbed();
    }

    @Test
    void aCleanerOfTemporaryFilesDeletesThePasswordFile() throws Exception {
        Files.delete(standby.directory().resolve("pgpass.agent"));

        harness.awaitValue(primary, "SELECT count(pg_terminate_backend(pid)) FROM pg_stat_replication");

        assertThat(awaitHealthy()).isEqualTo(primary);
    }

    /** Patroni's documentation lets the operator delete only the /initialize key, which keeps /history. */
    @ParameterizedTest
    @ValueSource(booleans = {true, false})
    void pgUpgradeRunsWhileTheAgentsAreStopped(boolean leaseExpires) throws Exception {
        switchOver(primary, standby);
        DemoNode upgraded = standby;
        List<DemoNode> others = harness.nodesExcept(upgraded);
        for (DemoNode node : others) {
            harness.terminate(node);
            shell(node, "rm -r data");
        }
        harness.terminate(upgraded);
        pgUpgrade(upgraded);
        // The default state directory changes with data_dir, and the record of the node's membership is left behind.
        Files.delete(StateEntry.CLUSTER.in(upgraded.stateDir()));
        delete("initialize");
        if (leaseExpires) {
            TimeUnit.NANOSECONDS.sleep(ClusterHarness.LEASE_EXPIRY_NANOS);
        }

        harness.start(upgraded);

        assertThat(harness.leader()).isEqualTo(upgraded);
        for (DemoNode node : others) {
            harness.start(node);
        }
        switchOver(awaitHealthy(), others.get(0));
    }

    @Test
    void pgUpgradeRunsInAPausedCluster() throws Exception {
        switchOver(primary, standby);
        DemoNode upgraded = standby;
        awaitHealthy();
        awaitInLogAfter(upgraded, () -> SyncSteps.patch(harness, "{\"pause\": true}"), "PAUSE: ");
        shell(upgraded, "pg_ctl stop -s -D data");
        pgUpgrade(upgraded);
        delete("initialize");

        shell(upgraded, "pg_ctl start -s -D data -l upgraded.log");

        assertThat(harness.leader()).isEqualTo(upgraded);
        for (DemoNode node : harness.nodesExcept(upgraded)) {
            shell(node, "pg_ctl stop -s -D data && rm -r data");
        }
        SyncSteps.patch(harness, "{\"pause\": null}");
    }

    /** An upgrade to the same version has the same effects: a new system identifier, and timeline 1. */
    private void pgUpgrade(DemoNode node) throws Exception {
        shell(node, """
                set -e; unset PGHOST PGPORT; rm -rf former
                initdb -N -A trust -U postgres --data-checksums -E UTF8 -D upgraded > /dev/null
                pg_upgrade -N -U postgres -b "${PATH%%:*}" -d data -D upgraded > upgrade.log || { cat upgrade.log; false; }
                cp data/postgresql*.conf data/pg_*.conf upgraded/; mv data former; mv upgraded data""");
    }

    @Test
    void thePrimaryIsRestartedWithPgCtl() throws Exception {
        // Ignore the exit code of pg_ctl: after it has stopped the server, the agent may start the server first, and
        // then pg_ctl fails.
        shell(primary, "pg_ctl restart -s -D data -l restart.log || true");

        assertThat(awaitHealthy()).isEqualTo(primary);
    }

    @Test
    void theInitSystemStartsTheFormerPrimaryBeforeItsAgent() throws Exception {
        harness.allowSecondPrimary("the former primary is started without its agent");
        harness.killGuard(primary);
        DemoNode next = failOver(primary);
        shell(primary, "pg_ctl start -s -D data -l boot.log");
        harness.execute(primary, "CREATE TABLE on_the_former_primary ()");

        harness.start(primary);

        assertThat(awaitHealthy()).isEqualTo(next);
        assertThat(harness.awaitValue(primary, "SELECT to_regclass('on_the_former_primary') IS NULL"))
                .isEqualTo("t");
    }

    @Test
    void aStandbyIsStartedWithTheLeadersName() throws Exception {
        harness.terminate(standby);
        Map<String, Object> own = harness.configuration(standby);
        harness.edit(standby, config -> {
            config.put("name", primary.name());
            return config;
        });

        awaitInLogAfter(standby, () -> harness.start(standby), "there is already a node named");

        assertThat(harness.cluster().agent(standby).orElseThrow().waitFor()).isNotZero();
        assertPrimaryUndisturbed();
        harness.edit(standby, config -> own);
        harness.start(standby);
    }

    @Test
    void theSlotOfAStandbyIsDropped() throws Exception {
        harness.awaitValue(primary, """
                SELECT pg_drop_replication_slot(slot_name)::text FROM pg_replication_slots
                 WHERE slot_name = '%s' AND (active_pid IS NULL OR pg_terminate_backend(active_pid))""".formatted(standby.name()));

        assertPrimaryUndisturbed();
    }

    @Test
    void aMemberIsRetiredAndAllOthersHavePermanentSlots() throws Exception {
        String slot = "SELECT count(*) FROM pg_replication_slots WHERE slot_name = '" + standby.name() + "'";
        OperationsIT.configure(
                primary, """
                {"member_slots_ttl": 3, "slots": {"%s": {"type": "physical"}, "%s": {"type": "physical"}}}
                """.formatted(primary.name(), otherStandby().name()));

        harness.terminate(standby);

        for (DemoNode node : harness.nodesExcept(standby)) {
            harness.await("the slot to be dropped on " + node.name(), () -> harness.awaitValue(node, slot)
                    .equals("0"));
        }
        OperationsIT.configure(primary, "{\"member_slots_ttl\": null, \"slots\": null}");
        harness.start(standby);
    }

    @Test
    void twoStandbysNameEachOtherInReplicatefrom() throws Exception {
        setLocally(standby, "tags", "replicatefrom", otherStandby().name());
        harness.awaitValue(otherStandby(), "SELECT 1 FROM pg_stat_replication");

        setLocally(otherStandby(), "tags", "replicatefrom", standby.name());

        harness.awaitValue(primary, "SELECT 1 FROM pg_stat_replication HAVING count(*) = 2");
        awaitHealthy();
        setLocally(standby, "tags", "replicatefrom", null);
        setLocally(otherStandby(), "tags", "replicatefrom", null);
    }

    @Test
    void theLeaderDiesDuringABaseBackup() throws Exception {
        harness.terminate(standby);
        shell(standby, "rm -r data");
        setLocally(standby, "postgresql", "basebackup", Map.of("max-rate", "2M"));
        harness.start(standby);
        harness.awaitValue(primary, "SELECT 1 FROM pg_stat_replication WHERE state = 'backup'");

        assertThat(failOver(primary)).isEqualTo(otherStandby());

        harness.start(primary);
        setLocally(standby, "postgresql", "basebackup", null);
    }

    @Test
    void theNewPrimaryDiesRightAfterItsPromotion() throws Exception {
        DemoNode second = failOver(primary);
        DemoNode third = failOver(second);
        assertThat(SyncSteps.awaitWrites(harness)).isEqualTo(third);

        harness.start(primary);
        harness.start(second);

        assertThat(awaitHealthy()).isEqualTo(third);
    }
}
