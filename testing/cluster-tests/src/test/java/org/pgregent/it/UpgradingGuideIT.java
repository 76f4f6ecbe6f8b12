package org.pgregent.it;

import static org.assertj.core.api.Assertions.assertThat;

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
        anAgentThatKnowsNoMemberStillFindsThePrimary();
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

    /** The agents of a rotation start in the same situation. */
    private void anAgentThatKnowsNoMemberStillFindsThePrimary() throws Exception {
        cluster.onAll("systemctl stop pgregent");
        cluster.node(2).run("systemctl start pgregent");
        cluster.node(2).await("regentctl health || true", "^DEGRADED: " + cluster.node(1).address + " is the primary");
        cluster.node(1).run("systemctl start pgregent");
        cluster.node(3).run("systemctl start pgregent");
        cluster.node(1).await("regentctl list", "Leader.*n2.*n3");
    }
}
