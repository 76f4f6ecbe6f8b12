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
        cluster.node(1).run("regentctl pause --wait");
        anAgentThatKnowsNoMemberStillFindsThePrimary();
        cluster.node(1)
                .await(
                        "regentctl health || true",
                        "DEGRADED[^\n]*The cluster is paused[^\n]*\n[^\n]*\n(NOTICE[^\n]*\n)?$");
        assertThat(cluster.node(2).start(page.block("--agents"), "y\n").succeeds())
                .contains("n1, n2, n3 were restarted", "stays paused");
        cluster.node(1).run("regentctl resume --wait");
        anAgentThatDoesNotReturn();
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

    private void anAgentThatDoesNotReturn() throws Exception {
        Machine primary = cluster.node(1);
        Machine standby = cluster.node(2);
        String agent = primary.run("cat /run/agent.pid");
        standby.run("touch /run/broken-package");
        assertThat(primary.start("regentctl restart --agents --force", "").exitsWith(1))
                .contains("agent of n2 is not running", "failover is on again");
        assertThat(primary.run("cat /run/agent.pid")).isEqualTo(agent);
        standby.run("rm /run/broken-package; systemctl start pgregent");
        primary.await("regentctl health", "^OK");

        primary.run("touch /run/broken-package");
        standby.start("regentctl restart --agents --force", "").awaitOutput("Pausing");
        standby.run("pkill -KILL -u root -x java");
        standby.await("! regentctl list | grep Leader", "");
        standby.await("regentctl health -f json || true", "critical.*agent_restart_without_primary");
        assertThat(standby.start("regentctl edit-config --force -s pause=null", "")
                        .exitsWith(1))
                .contains("two primaries");
        assertThat(cluster.primary()).isSameAs(primary);
        primary.run("rm /run/broken-package; systemctl start pgregent");
        standby.await("regentctl operations | tail -1", "succeeded +restart of the agents.*on again");
        assertThat(standby.run("regentctl show-config")).doesNotContain("pause", "regent_agent_restart");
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
