package org.pgregent.it;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Map;
import org.junit.jupiter.api.Tag;
import org.pgregent.dcs.etcd.EtcdServer;
import org.pgregent.launcher.demo.DemoNode;

/** Runs the cluster tests on three etcd servers. */
@Tag("ci")
@Tag("etcd")
@Tag("dcs")
public class EtcdClusterIT extends DcsClusterContract {

    @Override
    public ExternalDcs open(Path directory) throws Exception {
        EtcdServer etcd = EtcdServer.start(EtcdServer.Setup.of(3));
        return new ExternalDcs() {
            @Override
            public String provider() {
                return "etcd";
            }

            @Override
            public String section() {
                return "etcd3";
            }

            @Override
            public Map<String, Object> settings() {
                return etcd.section();
            }

            @Override
            public void freeze() throws Exception {
                for (int i = 0; i < etcd.members(); i++) {
                    etcd.freeze(i);
                }
            }

            @Override
            public void thaw() throws Exception {
                for (int i = 0; i < etcd.members(); i++) {
                    etcd.thaw(i);
                }
            }

            @Override
            public void restart() throws Exception {
                etcd.killAll();
                etcd.startAll();
            }

            @Override
            public void close() throws IOException {
                etcd.close();
            }
        };
    }

    @Override
    void checkManagementCommands(ClusterHarness harness, PatroniCtl ctl) throws Exception {
        assertThat(ctl.run("pause", "--wait")).contains("Success: cluster management is paused");
        assertThat(ctl.run("list")).contains("Maintenance mode: on");
        assertThat(ctl.run("resume", "--wait")).contains("Success: cluster management is resumed");

        assertThat(ctl.run("edit-config", "--force", "-s", "retry_timeout=4")).contains("Configuration changed");
        assertThat(ctl.run("show-config")).contains("retry_timeout: 4");

        DemoNode leader = harness.leader();
        DemoNode next = harness.nodesExcept(leader).get(0);
        ctl.switchOver(harness, next);
        harness.awaitAllStreaming();
        assertThat(ctl.run("switchover", "--force", "--scheduled", "2037-01-01T00:00:00+00:00"))
                .contains("Switchover scheduled");
        assertThat(ctl.run("flush", "demo", "switchover", "--force")).contains("Success: scheduled switchover deleted");
        assertThat(SwitchoverIT.requestHandover(
                        harness, () -> ctl.run("failover", "--force", "--candidate", leader.name())))
                .contains("Successfully failed over to \"" + leader.name() + "\"");
        harness.awaitAllStreaming();
        assertThat(harness.leader()).isEqualTo(leader);
        checkMemberCommands(harness, ctl, next);
    }

    /** Checks the output and the effect of the patronictl commands that act on a single member. */
    private static void checkMemberCommands(ClusterHarness harness, PatroniCtl ctl, DemoNode replica) throws Exception {
        String name = replica.name();
        String started = harness.awaitValue(replica, OperationsIT.START_TIME_QUERY);
        assertThat(ctl.run("restart", "demo", name, "--force")).contains("Success: restart on member " + name);
        assertThat(harness.awaitValue(replica, OperationsIT.START_TIME_QUERY)).isNotEqualTo(started);

        harness.edit(replica, config -> {
            config.put("tags", Map.of("rack", "r7"));
            return config;
        });
        assertThat(ctl.run("reload", "demo", name, "--force"))
                .contains("Reload request received for member " + name + " and will be processed within");
        harness.await("the new tag", () -> ctl.run("list", "-f", "json").contains("\"rack\": \"r7\""));

        Path marker = Files.writeString(replica.dataDir().resolve("not-in-a-fresh-copy"), "");
        assertThat(ctl.run("reinit", "demo", name, "--force", "--wait"))
                .contains("Success: reinitialize for member " + name)
                .contains("Reinitialize is completed on: " + name);
        harness.await("the old data directory to be removed", () -> !Files.exists(marker));
        harness.awaitAllStreaming();
    }
}
