package org.pgregent.it;

import static org.assertj.core.api.Assertions.assertThat;
import static org.pgregent.it.Restores.assertHas;
import static org.pgregent.it.Restores.awaitFloor;
import static org.pgregent.it.Restores.awaitPrimary;
import static org.pgregent.it.Restores.commit;
import static org.pgregent.it.Restores.ctl;
import static org.pgregent.it.Restores.shell;

import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.api.parallel.Execution;
import org.junit.jupiter.api.parallel.ExecutionMode;
import org.pgregent.dcs.etcd.EtcdServer;
import org.pgregent.dcs.testkit.TcpProxy;
import org.pgregent.launcher.demo.DemoNode;

/** The primary is lost or leaves, and the usual election cannot, or must not, replace it. */
@Tag("failover")
@Tag("switchover")
@Execution(ExecutionMode.CONCURRENT)
@Timeout(900)
class LostLeaderIT {

    private static ClusterHarness pair(String name, String mode, EtcdServer etcd) throws Exception {
        return SyncSteps.inMode(ClusterHarness.create(name, 2, ClusterHarness.SHORT_TTL), mode)
                .withDcs("etcd3", etcd.section());
    }

    @Test
    void aFailoverPromotesANodeThatWasAwayOrIsOnAnOlderTimeline() throws Exception {
        try (EtcdServer etcd = EtcdServer.start();
                ClusterHarness harness = pair("was-away", "quorum", etcd)
                        .withDynamic("failsafe_mode", true)
                        .started()) {
            DemoNode second = SyncSteps.awaitVoters(harness, "/quorum", 1).get(0);
            DemoNode first = harness.leader();
            harness.terminate(second);
            harness.await(
                    "a /failsafe key without the standby",
                    () -> harness.getJson(first, "/failsafe").keySet().equals(Set.of(first.name())));
            commit(harness, first, "lost");
            awaitFloor(harness, first, first);
            harness.killAgentAndPostgres(first);
            harness.start(second);
            harness.awaitInLog(second, "this node is not in the /failsafe key");
            Headline.awaitDown(harness, second, "no leader.*regentctl failover --candidate " + second.name());
            assertThat(ctl(second, "y\ny\n", "failover --candidate " + second.name()))
                    .contains("make sure that the former primary is down", "Successfully failed over", "are lost");
            awaitPrimary(harness, second);

            // The new primary is lost, and the former one returns.
            commit(harness, second, "also_lost");
            awaitFloor(harness, second, second);
            harness.killAgentAndPostgres(second);
            harness.await("the leader key to expire", () -> etcd.ctl(0, "get", "/service/demo/leader")
                    .isBlank());
            harness.start(first);
            harness.await(
                    "a standby",
                    () -> harness.isInRecovery(first).orElse(false)
                            && ctl(first, "", "list").contains("running"));
            Headline.awaitDown(harness, first, "no leader.*regentctl failover --candidate " + first.name());
            assertThat(ctl(first, "", "failover --force --candidate " + first.name()))
                    .contains("Successfully failed over");
            awaitPrimary(harness, first);
            assertHas(harness, first, "lost");
            harness.start(second);
            harness.awaitAllStreaming();
        }
    }

    @Test
    void aSwitchoverIsRefusedIfTheCandidateCannotLoadItsConfiguration() throws Exception {
        try (EtcdServer etcd = EtcdServer.start();
                ClusterHarness harness = pair("bad-auto-conf", "strict", etcd).started()) {
            DemoNode standby = SyncSteps.awaitVoters(harness, "/sync", 1).get(0);
            DemoNode primary = harness.leader();
            String started = harness.awaitValue(primary, OperationsIT.START_TIME_QUERY);
            assertThat(ctl(primary, "", "list")).doesNotContain("Pending restart");
            for (DemoNode node : harness.nodes()) {
                shell(node, "echo 'not a setting at all' >>data/postgresql.auto.conf");
            }
            harness.await(
                    "the obstacle", () -> harness.getJson(standby, "/patroni").containsKey("regent_obstacle"));

            assertThat(ctl(primary, "", "switchover --force --candidate " + standby.name()))
                    .contains("412", "pg_file_settings");
            etcd.ctl(
                    0,
                    "put",
                    "/service/demo/failover",
                    SwitchoverIT.switchoverBody(primary, standby).replace("candidate", "member"));
            harness.awaitInLog(primary, "unable to load its configuration files");
            commit(harness, primary, "later");
            assertThat(harness.awaitValue(primary, OperationsIT.START_TIME_QUERY))
                    .isEqualTo(started);
        }
    }

    @Test
    void anAgentThatExitsReleasesTheKeyForAStandbyThatLagsALittle() throws Exception {
        try (EtcdServer etcd = EtcdServer.start();
                ClusterHarness harness = pair("lags-a-little", "off", etcd).started()) {
            DemoNode primary = harness.leader();
            DemoNode standby = harness.nodesExcept(primary).get(0);
            harness.execute(
                    primary,
                    "ALTER ROLE replicator NOLOGIN; SELECT pg_terminate_backend(pid) FROM pg_stat_replication");
            harness.terminate(primary);
            assertThat(harness.logOf(primary)).contains("is within maximum_lag_on_failover: releasing the leader key");
            awaitPrimary(harness, standby);
        }
    }

    @Test
    void anAgentThatExitsInPauseLeavesNoUnknownPrimary() throws Exception {
        try (EtcdServer etcd = EtcdServer.start();
                ClusterHarness harness = pair("exit-in-pause", "off", etcd).started()) {
            DemoNode primary = harness.leader();
            DemoNode standby = harness.nodesExcept(primary).get(0);
            ctl(primary, "", "pause --wait");
            harness.terminate(primary);
            assertThat(ctl(standby, "n\n", "resume")).contains("may be running without an agent", "Aborting resume");
            harness.await(
                    "the finding", () -> ctl(standby, "", "health").contains("the primary runs without an agent"));

            // The promotion hangs, and could complete at any time after the agent has gone.
            harness.killPostgres(primary);
            harness.await("the leader key to expire", () -> etcd.ctl(0, "get", "/service/demo/leader")
                    .isBlank());
            ClusterHarness.signal(
                    "STOP",
                    Long.parseLong(harness.awaitValue(
                            standby, "SELECT pid FROM pg_stat_activity WHERE backend_type = 'startup'")));
            ctl(standby, "", "failover --force --candidate " + standby.name());
            harness.awaitInLog(standby, "Promotion is still in progress");
            harness.terminate(standby);
            harness.await("the guard to kill PostgreSQL", () -> !harness.isPostgresAlive(standby));
        }
    }

    /** A vote takes longer than the first timeout of 1 s, as a TLS handshake does on a busy machine. */
    @Test
    void aStandbyIsElectedAlthoughItsVoterAnswersSlowly() throws Exception {
        List<TcpProxy> proxies = new ArrayList<>();
        try (EtcdServer etcd = EtcdServer.start();
                ClusterHarness harness = SyncSteps.inMode(
                                ClusterHarness.create("slow-voter", 3, ClusterHarness.SHORT_TTL), "quorum")
                        .withDcs("etcd3", etcd.section())) {
            for (DemoNode node : harness.nodes()) {
                TcpProxy proxy = new TcpProxy(node.restPort());
                proxies.add(proxy);
                harness.edit(node, config -> {
                    ClusterHarness.section(config, "restapi").put("connect_address", node.at(proxy.port()));
                    return config;
                });
            }
            harness.started();
            List<DemoNode> voters = SyncSteps.awaitVoters(harness, "/quorum", 2);
            proxies.forEach(proxy -> proxy.delay(Duration.ofMillis(600)));
            harness.killAgentAndPostgres(harness.leader());

            harness.await("a new primary", () -> voters.stream()
                    .anyMatch(voter -> !harness.isInRecovery(voter).orElse(true)));
        } finally {
            for (TcpProxy proxy : proxies) {
                proxy.close();
            }
        }
    }

    @Test
    void aPrimaryWhoseVolumeHangsIsReplaced(@TempDir Path directory) throws Exception {
        Path volume = Files.createDirectory(directory.resolve("volume"));
        ClusterHarness.run(
                "bash",
                "-ec",
                ("cd %s; chmod 755 .; truncate -s 1G image; mkfs.ext4 -q image;"
                                + " mount -o loop image volume; chmod 777 volume")
                        .formatted(directory));
        try (EtcdServer etcd = EtcdServer.start();
                ClusterHarness harness = pair("hanging-volume", "on", etcd).withDynamic("primary_start_timeout", 10)) {
            DemoNode primary = harness.nodes().get(0);
            DemoNode standby = harness.nodes().get(1);
            harness.edit(primary, config -> {
                ClusterHarness.section(config, "postgresql")
                        .put("data_dir", volume.resolve("data").toString());
                ClusterHarness.section(config, "regent")
                        .put("state_dir", volume.resolve("state").toString());
                return config;
            });
            harness.start(primary);
            awaitPrimary(harness, primary);
            harness.start(standby);
            SyncSteps.awaitVoters(harness, "/sync", 1);
            harness.startWriters();
            SyncSteps.awaitWrites(harness);

            harness.noteFault(primary);
            long frozen = System.nanoTime();
            ClusterHarness.run("fsfreeze", "--freeze", volume.toString());
            try {
                Headline.awaitDown(harness, standby, "cannot write WAL");
                harness.awaitWritesOn(standby, frozen);
                System.out.printf(
                        "MEASURED failover from a frozen volume: %.1f s%n", (System.nanoTime() - frozen) / 1e9);
            } finally {
                ClusterHarness.run("fsfreeze", "--unfreeze", volume.toString());
            }
            harness.awaitAllStreaming();
            harness.stopWriters();
            harness.terminate(primary);
        } finally {
            ClusterHarness.run("umount", "--lazy", volume.toString());
        }
    }
}
