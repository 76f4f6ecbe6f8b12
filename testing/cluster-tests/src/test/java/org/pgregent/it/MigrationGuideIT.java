package org.pgregent.it;

import static org.assertj.core.api.Assertions.assertThat;

import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.pgregent.it.GuideCluster.Machine;

/** Follows docs/coming-from-patroni.md. */
@Tag("config")
@Timeout(1800)
class MigrationGuideIT {

    private static final String START_PATRONI = """
            cp -r %1$s/patroni /usr/lib/python3/dist-packages
            printf '#!/bin/sh\\nexec /usr/bin/python3 -m patroni "$@"\\n' | install /dev/stdin /usr/bin/patroni
            install -D -g postgres -m 640 /dev/stdin /etc/patroni/config.yml <<YAML
            scope: main
            name: $(hostname)
            restapi: {listen: '%2$s:8008', connect_address: '%2$s:8008'}
            etcd3: {hosts: '%3$s:2379'}
            bootstrap:
              dcs:
                loop_wait: 2
                synchronous_mode: true
                slots: {cdc: {type: logical, database: postgres, plugin: test_decoding}}
                postgresql:
                  use_pg_rewind: true
                  parameters: {wal_level: logical}
                  pg_hba: [local all all peer, host all all all scram-sha-256, host replication all all scram-sha-256]
            postgresql:
              listen: '%2$s:5432'
              connect_address: '%2$s:5432'
              bin_dir: /usr/lib/postgresql/15/bin
              data_dir: /var/lib/postgresql/15/main
              authentication:
                superuser: {username: postgres, password: first-password}
                replication: {username: replicator, password: second-password}
            YAML
            systemctl enable --now patroni
            """;

    @RegisterExtension
    final GuideCluster cluster = new GuideCluster(false);

    @Test
    void aSynchronousClusterWithALogicalSlotMovesWithoutARestartOfThePrimary() throws Exception {
        DocPage page = cluster.page("coming-from-patroni.md");
        Machine n1 = cluster.node(1);
        String url = "http://" + n1.address + ":2379";
        n1.run("etcd --data-dir /run/etcd --listen-client-urls %s --advertise-client-urls %1$s &>/dev/null &"
                .formatted(url));
        for (Machine machine : cluster.nodes()) {
            machine.run(START_PATRONI.formatted(PatroniCtl.UNPACKED, machine.address, n1.address));
            machine.awaitTrue("count(*) = 1 FROM pg_replication_slots WHERE slot_name = 'cdc'");
        }
        n1.awaitTrue("count(*) = 1 FROM pg_stat_replication WHERE sync_state = 'sync'");
        n1.sql("CREATE TABLE orders (id int); INSERT INTO orders VALUES (1)");
        String before = n1.sql("SELECT now()");

        long began = System.nanoTime();
        for (Machine machine : cluster.nodes()) {
            assertThat(machine.run(page.block("regentctl check"))).contains("can be migrated");
            machine.run("regent --validate-config --ignore-listen-port /etc/pgregent");
        }
        assertThat(n1.run(page.block("pause --wait"))).contains("Success");
        for (int number : new int[] {3, 2, 1}) {
            Machine machine = cluster.node(number);
            machine.run(page.block("disable --now"));
            machine.await("curl -fsS http://" + machine.address + ":8008/regent/explain", "");
            machine.await("sudo regentctl list", "(?=.*Leader)(.*streaming){2}");
        }
        n1.run(page.block("resume --wait"));
        GuideCluster.printTime("the migration", began);
        // The slot is older than the standbys, so Patroni's copies of it lack WAL, and are replaced.
        for (Machine standby : cluster.except(n1)) {
            standby.await("ls /var/lib/postgresql/15/main/pg_wal", "000000010000000000000001");
            standby.awaitTrue("count(*) = 1 FROM pg_replication_slots WHERE slot_name = 'cdc'");
        }
        n1.await("sudo regentctl health", "no commit is lost");
        assertThat(n1.sql("SELECT pg_postmaster_start_time() < '" + before + "'"))
                .isEqualTo("t");

        n1.sql("INSERT INTO orders VALUES (2)");
        n1.run("sudo regentctl switchover --force");
        assertThat(cluster.primary(cluster.except(n1))
                        .sql("SELECT data FROM pg_logical_slot_get_changes('cdc', NULL, NULL)"))
                .contains("id[integer]:1", "id[integer]:2");
    }
}
