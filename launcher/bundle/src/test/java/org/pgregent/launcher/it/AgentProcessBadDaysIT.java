package org.pgregent.launcher.it;

import static org.assertj.core.api.Assertions.assertThat;

import org.junit.jupiter.api.Test;
import org.pgregent.dcs.etcd.EtcdServer;
import org.pgregent.launcher.demo.DemoNode;

/** The agent's own process fails while PostgreSQL is healthy. */
class AgentProcessBadDaysIT {

    @Test
    void theAgentCanStartNoThread() throws Exception {
        try (EtcdServer etcd = EtcdServer.start();
                ClusterHarness harness = ClusterHarness.create("no-threads", 1, ClusterHarness.LASTING)
                        .withStore("etcd3", etcd.section())
                        .started()) {
            DemoNode primary = harness.leader();
            String started = harness.answer(primary, OperationsIT.STARTED);
            Process agent = harness.cluster().agent(primary).orElseThrow();

            // Only the agent's own user needs no capability to change its limits.
            String limit = "prlimit --nproc=1 --pid " + agent.pid();
            String user = agent.info().user().orElseThrow();
            String command =
                    user.equals(System.getProperty("user.name")) ? limit : "runuser -u " + user + " -- " + limit;
            assertThat(new ProcessBuilder(command.split(" "))
                            .inheritIO()
                            .start()
                            .waitFor())
                    .isZero();
            // Applying a parameter is a task, and a task needs a thread.
            etcd.ctl(
                    0,
                    "put",
                    "/service/demo/config",
                    "{\"ttl\":60,\"loop_wait\":1,\"retry_timeout\":3,\"postgresql\":{\"parameters\":{\"work_mem\":\"7MB\"}}}");
            harness.await("the agent to exit", () -> !agent.isAlive());
            assertThat(agent.exitValue()).isEqualTo(1);

            harness.start(primary);
            harness.await("the new parameter", () -> harness.query(primary, "SHOW work_mem")
                    .filter("7MB"::equals)
                    .isPresent());
            assertThat(harness.answer(primary, OperationsIT.STARTED)).isEqualTo(started);
        }
    }
}
