package org.pgregent.it;

import static org.assertj.core.api.Assertions.assertThat;

import java.nio.file.Path;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.pgregent.it.GuideCluster.Machine;

/** Follows docs/upgrading.md. */
@Tag("setup")
@Timeout(1800)
class UpgradingGuideIT {

    @RegisterExtension
    final GuideCluster cluster = new GuideCluster();

    @Test
    void theAgentsAndTheServersAreRestartedInTurn() throws Exception {
        DocPage page = cluster.page("upgrading.md");
        cluster.node(1).sql("CREATE TABLE kept AS SELECT 1");
        String started = cluster.node(1).sql("SELECT pg_postmaster_start_time()");
        cluster.node(1).run(page.block("pause main"));
        for (int number : new int[] {3, 2, 1}) {
            cluster.node(number).run(page.block("systemctl restart"));
            cluster.node(number)
                    .await(
                            page.block("health").strip() + " || true",
                            "DEGRADED[^\n]*The cluster is paused[^\n]*\n[^\n]*\n(NOTICE[^\n]*\n)?$");
        }
        cluster.node(1).run(page.block("resume main"));
        Machine primary = cluster.primary();
        assertThat(primary.sql("SELECT pg_postmaster_start_time()")).isEqualTo(started);
        primary.await(page.block("health"), "no commit is lost");
        String before = primary.sql("SELECT now()");
        assertThat(primary.run(page.block("--rolling"))).contains("PostgreSQL 15.");
        assertThat(cluster.primary()).isNotSameAs(primary);
        for (Machine machine : cluster.nodes()) {
            machine.awaitTrue("pg_postmaster_start_time() > '" + before + "' FROM kept");
        }
    }

    @Test
    void aClusterIsUpgradedFrom15To18AndGoesBack() throws Exception {
        DocPage page = cluster.page("upgrading.md");
        Path installed = Path.of(cluster.installTools("--postgres", "18")).getParent();
        cluster.onAll("[ -e /usr/lib/postgresql/18 ] || ln -s " + installed + " /usr/lib/postgresql/18");
        // The primary is not the node with the bootstrap section, and not on the first timeline.
        Machine n2 = cluster.node(2);
        n2.run("regentctl edit-config -p work_mem=7MB --force; regentctl switchover --candidate n2 --force");
        n2.awaitStandbys();
        n2.run("sudo -u postgres /usr/lib/postgresql/15/bin/pgbench -iq -s 10");
        n2.await(page.block("health"), "no commit is lost");
        assertThat(n2.run(page.block("--check"))).contains("Clusters are compatible");
        cluster.raiseServersVersion();
        n2.sql("CREATE TABLE kept AS SELECT 15 AS version");

        long began = System.nanoTime();
        assertThat(n2.run(page.block("pause --wait"))).contains("Success");
        n2.run(page.block("-t 3600"));
        for (Machine standby : cluster.except(n2)) {
            standby.run(page.block("-m fast"));
            assertThat(standby.run(page.block("pg_controldata"))).isEqualTo(n2.run(page.block("pg_controldata")));
        }
        cluster.onAll(page.block("servers_version"), n2);
        long converting = System.nanoTime();
        n2.run(page.block("pg_upgrade --link"));
        GuideCluster.printTime("pg_upgrade", converting);
        cluster.onAll(page.block("systemctl enable"));
        n2.awaitTrue("NOT pg_is_in_recovery()");
        n2.sql("INSERT INTO kept VALUES (18)");
        GuideCluster.printTime("from the pause to the first commit with 18", began);
        n2.run(page.block("vacuumdb"));
        n2.awaitStandbys();
        GuideCluster.printTime("from the pause to two standbys with 18", began);
        n2.await(page.block("health"), "no commit is lost");
        assertAllHave("18|7MB|33|1000000");

        began = System.nanoTime();
        cluster.onAll(page.block("quorum.18"), n2);
        n2.run(page.block("ha.unusable"));
        cluster.onAll(page.block("systemctl enable"));
        n2.await("regentctl list", "n1 .*n2 .*n3 ");
        n2.run(page.block("resume\n"));
        Machine primary = cluster.primary();
        GuideCluster.printTime("the way back, up to two standbys", began);
        cluster.onAll("regent refresh");
        primary.await(page.block("health"), "no commit is lost");
        assertAllHave("15|7MB|15|1000000");
    }

    private void assertAllHave(String expected) throws Exception {
        for (Machine machine : cluster.nodes()) {
            assertThat(machine.sql("SELECT left(current_setting('server_version'), 2), current_setting('work_mem'),"
                            + " sum(version), (SELECT count(*) FROM pgbench_accounts) FROM kept"))
                    .isEqualTo(expected);
        }
    }
}
