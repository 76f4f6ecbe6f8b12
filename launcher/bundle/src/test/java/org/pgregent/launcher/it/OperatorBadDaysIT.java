package org.pgregent.launcher.it;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.Map;
import org.junit.jupiter.api.Test;
import org.pgregent.launcher.demo.DemoNode;

/** An operator or a second failure interferes with a cluster of three nodes. */
class OperatorBadDaysIT extends SharedCluster {
    @Override
    ClusterHarness create(String name) throws Exception {
        return ClusterHarness.create(name, 3, ClusterHarness.STEADY);
    }

    private DemoNode otherStandby() {
        return harness.nodesBut(primary).get(1);
    }

    @Test
    void aStandbyIsPromotedManually() throws Exception {
        awaitInLogAfter(standby, () -> shell(standby, "pg_ctl promote -W -s -D data"), "pg_rewind exit code=0");

        assertPrimaryUndisturbed();
    }

    @Test
    void thePrimaryIsRestartedWithPgCtl() throws Exception {
        // Either pg_ctl or the agent starts the server, and the other one fails.
        shell(primary, "pg_ctl restart -s -D data -l restart.log || true");

        assertThat(awaitHealthy()).isEqualTo(primary);
    }

    @Test
    void theInitSystemStartsTheFormerPrimaryBeforeItsAgent() throws Exception {
        harness.killGuard(primary);
        DemoNode next = failOver(primary);
        shell(primary, "pg_ctl start -s -D data -l boot.log");
        harness.execute(primary, "CREATE TABLE on_the_former_primary ()");

        harness.start(primary);

        assertThat(awaitHealthy()).isEqualTo(next);
        assertThat(harness.answer(primary, "SELECT to_regclass('on_the_former_primary') IS NULL"))
                .isEqualTo("t");
    }

    @Test
    void aStandbyIsStartedWithTheLeadersName() throws Exception {
        harness.terminate(standby);
        Map<String, Object> own = harness.cluster().configuration(standby);
        harness.edit(standby, config -> {
            config.put("name", primary.name());
            return config;
        });

        awaitInLogAfter(standby, () -> harness.start(standby), "there is already a node named");

        assertThat(harness.cluster().agent(standby).orElseThrow().waitFor()).isNotZero();
        assertPrimaryUndisturbed();
        harness.cluster().configure(standby, own);
        harness.start(standby);
    }

    @Test
    void theSlotOfAStandbyIsDropped() throws Exception {
        harness.answer(primary, """
                SELECT pg_drop_replication_slot(slot_name)::text FROM pg_replication_slots
                 WHERE slot_name = '%s' AND (active_pid IS NULL OR pg_terminate_backend(active_pid))""".formatted(standby.name()));

        assertPrimaryUndisturbed();
    }

    @Test
    void twoStandbysNameEachOtherInReplicatefrom() throws Exception {
        setLocally(standby, "tags", "replicatefrom", otherStandby().name());
        harness.answer(otherStandby(), "SELECT 1 FROM pg_stat_replication");

        setLocally(otherStandby(), "tags", "replicatefrom", standby.name());

        harness.answer(primary, "SELECT 1 FROM pg_stat_replication HAVING count(*) = 2");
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
        harness.answer(primary, "SELECT 1 FROM pg_stat_replication WHERE state = 'backup'");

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
