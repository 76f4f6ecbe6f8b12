package org.pgregent.it;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.List;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.pgregent.it.GuideCluster.Machine;

/** Follows docs/own-backups.md. */
@Tag("current")
@Tag("backup")
@Timeout(1800)
class BackupGuideIT {

    @RegisterExtension
    final GuideCluster cluster = new GuideCluster();

    @Test
    void aClusterIsBackedUpAcrossAChangeOfPrimaryAndRestoredToAPointInTime() throws Exception {
        DocPage page = cluster.page("own-backups.md");
        Machine n1 = cluster.node(1);
        Machine n3 = cluster.node(3);
        cluster.onAll(page.block("/etc/pgbackrest.conf"));
        n1.run(page.block("stanza-create"));
        for (Machine machine : cluster.nodes()) {
            machine.awaitTrue("current_setting('archive_command') LIKE 'pgbackrest%'");
        }
        n1.run(page.block("--rolling"));
        Machine former = cluster.primary();
        former.run("sudo -u postgres pgbench -iq -s 10");
        former.run(page.block("main check"));
        cluster.onAll(page.block("/etc/cron.d"));
        former.sql("CREATE TABLE orders AS SELECT 1 AS id");

        former.run("regentctl switchover --candidate n1 --force");
        n1.awaitStandbys();
        n1.sql("INSERT INTO orders VALUES (2)");
        page.with("2030-01-31 14:05:00\\+00", n1.sql("SELECT now()"));
        n1.sql("DROP TABLE orders; CREATE TABLE later ()");
        // These backups contain the mistake, so neither the restore nor its standbys may use them.
        cluster.onAll("sed -n 's/^0 .* postgres //p' /etc/cron.d/pgbackrest | sudo -u postgres sh -e");
        assertThat(n3.run(page.block("main info")).lines().filter(line -> line.contains(" backup: ")))
                .hasSize(3);

        n1.run(page.block("standbys.yml"));
        n3.await("cat /var/lib/postgresql/15/ha/patroni.dynamic.json", "create_replica_methods");
        n1.run(page.block("reinit"));
        n3.await("cat /var/log/pgbackrest/main-restore.log", "restore command end: completed successfully");
        n1.awaitStandbys();
        assertThat(n3.run("cat /run/agent.log")).contains("using pgbackrest");

        restore(page, n1);
        n1.run(page.block("pg_dump"));
        n1.run(page.block("rm -r /var"));
        assertThat(n1.sql("SELECT count(*), to_regclass('later') FROM orders")).isEqualTo("2|later");

        // n3 has no bootstrap section and did not take the backup, which makes it the harder case.
        restore(page, n3);
        cluster.raiseServersVersion();
        long began = System.nanoTime();
        assertThat(n1.run(page.block("tee /etc") + "test -d /var/lib/postgresql/15/ha"))
                .contains("server is running");
        assertThat(n1.run(page.block("-maxdepth"))).isBlank();
        cluster.onAll(page.block("systemctl stop"), n1);
        cluster.onAll(page.block("tee /etc"));
        n3.run(page.block("cp -p"));
        cluster.onAll(page.block("systemctl start"));
        n3.awaitTrue("NOT pg_is_in_recovery()");
        n3.sql("INSERT INTO orders VALUES (3)");
        GuideCluster.printTime("from stopping the cluster to the first commit", began);
        n3.awaitStandbys();
        GuideCluster.printTime("from stopping the cluster to two standbys", began);
        n3.run(page.block("main check"));
        n3.await("regentctl health", "no commit is lost");
        cluster.onAll(page.block("systemctl reload"));
        assertThat(n1.run(page.block("-maxdepth"))).contains("quorum.before-restore", "ha.before-restore");
        assertThat(n3.run("regentctl show-config")).contains("create_replica_methods", "archive-push");
        assertThat(n3.run("cat /var/lib/postgresql/15/ha/postgresql.auto.conf"))
                .doesNotContainPattern("(?m)^(recovery_target|restore_command)");

        // The new backup and the archive must be usable too.
        n3.run(page.with("main n3", "main n2").block("reinit"));
        n3.awaitStandbys();
        n3.run("regentctl switchover --candidate n2 --force");
        cluster.node(2).awaitStandbys();
        for (Machine machine : cluster.nodes()) {
            assertThat(machine.sql("SELECT sum(id), to_regclass('later') FROM orders"))
                    .isEqualTo("6|");
        }

        // Opening a FIFO blocks, as every access does on an NFS mount whose server is down.
        n3.run("cd /var/lib/pgbackrest/archive/main; mkfifo -m 666 fifo; mv fifo archive.info");
        began = System.nanoTime();
        cluster.node(2).run("kill -KILL $(cat /run/agent.pid); pkill -QUIT -u postgres -x postgres");
        assertThat(cluster.primary(List.of(n1, n3)).sql("INSERT INTO orders VALUES (4) RETURNING id"))
                .isEqualTo("4");
        GuideCluster.printTime("a failover while the repository hangs", began);
    }

    private static void restore(DocPage page, Machine machine) throws Exception {
        long began = System.nanoTime();
        machine.run(page.block("--type=time"));
        machine.await(page.block("pg_last_xact"), " f +\\| ");
        GuideCluster.printTime("restoring a copy up to the target", began);
    }
}
