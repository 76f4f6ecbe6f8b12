package org.pgregent.it;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.time.Duration;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.TimeUnit;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.api.parallel.Execution;
import org.junit.jupiter.api.parallel.ExecutionMode;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import org.pgregent.dcs.etcd.EtcdServer;
import org.pgregent.dcs.spi.Dcs;
import org.pgregent.dcs.spi.Expect;
import org.pgregent.dcs.testkit.ServerProcess;
import org.pgregent.dcs.testkit.TestedPostgres;
import org.pgregent.launcher.demo.DemoNode;
import org.pgregent.launcher.demo.LocalCluster;
import org.pgregent.launcher.demo.Waits;

/**
 * Checks that no split brain occurs if the primary's keys disappear from the DCS while its agent is frozen and its
 * PostgreSQL still accepts writes. Each scenario reproduces a split brain that the project's cluster simulator once
 * found; the method comments give the simulator's random seeds.
 */
@Tag("dcs")
@Tag("failover")
@Tag("guard")
@Execution(ExecutionMode.CONCURRENT)
@Timeout(900)
class LostKeysIT {

    private static final Duration DCS_TIMEOUT = ClusterHarness.WAIT_TIMEOUT;
    private static final int TTL = 20;
    private static final String PREFIX = "/service/demo/";

    @TempDir
    Path directory;

    @Test
    void losingThePrimarysKeysCausesNoSplitBrain() throws Exception {
        try (ExternalDcs servers = new EtcdClusterIT().open(directory.resolve("etcd"));
                ClusterHarness harness = cluster(servers);
                Dcs dcs = DcsClients.retrying(DcsClusterContract.connect(servers, directory.resolve("onlooker")))) {
            harness.startWriters();
            harness.allowLostTail("an asynchronous primary is replaced");
            leaderKeyDeletedDuringARestart(harness, dcs);
            failoverAfterALongOutageInPause(harness, servers, dcs);
            dcsLosesItsDataTwice(harness, dcs);
        }
    }

    /**
     * No renewal is due for 100 s, so the agent registers the cluster again before it learns that its lease is gone.
     */
    @Test
    void aHealthyPrimaryKeepsRunningWhenTheDcsLosesItsKeysAndLeases() throws Exception {
        try (EtcdServer etcd = EtcdServer.start();
                ClusterHarness harness = ClusterHarness.create("wiped", 3, new LocalCluster.Timers(300, 100, 10))
                        .withDcs("etcd3", etcd.section())
                        .started()) {
            DemoNode primary = harness.leader();
            String started = harness.awaitValue(primary, OperationsIT.START_TIME_QUERY);
            Waits.Condition configured =
                    () -> etcd.ctl(0, "get", PREFIX + "config").contains("ttl");
            harness.await("the /config key", configured);

            harness.freezeAgent(primary);
            wipe(etcd);
            harness.thawAgent(primary);

            harness.await(
                    "the agent's reaction",
                    () -> configured.holds() || harness.logOf(primary).contains("demoted self"));
            assertThat(harness.logOf(primary)).doesNotContain("demoted self");
            assertThat(harness.awaitValue(primary, OperationsIT.START_TIME_QUERY))
                    .isEqualTo(started);
            for (DemoNode standby : harness.nodesExcept(primary)) {
                assertThat(harness.isStandby(standby)).isTrue();
            }
        }
    }

    /**
     * Deleting the keys leaves the primary's lease intact. Its agent renews that lease once more and then hangs, and
     * the standbys cannot see that the primary still runs.
     */
    @Test
    void aRenewalAfterTheDeletionOfAllKeysCausesNoSplitBrain() throws Exception {
        try (EtcdServer etcd = EtcdServer.start();
                ClusterHarness harness = ClusterHarness.create("renewed", 2, new LocalCluster.Timers(120, 1, 12))
                        .withDcs("etcd3", etcd.section())
                        .started()) {
            harness.startWriters();
            harness.allowLostTail("an asynchronous primary is replaced");
            DemoNode old = harness.leader();
            harness.awaitWritesOn(old, System.nanoTime());
            String sessions = harness.awaitValue(
                    old,
                    "SELECT string_agg(pid::text, ' ') FROM pg_stat_activity WHERE backend_type ="
                            + " 'client backend' AND application_name <> current_setting('application_name')");
            String walSender = harness.awaitValue(old, "SELECT pid FROM pg_stat_replication");

            harness.freezeAgent(old);
            long frozen = System.nanoTime();
            // With its sessions stopped, the agent waits for PostgreSQL between reading the keys and writing them
            // again.
            ClusterHarness.run(
                    "bash", "-c", "kill -STOP " + harness.postmasterPid(old).orElseThrow() + " " + sessions);
            ClusterHarness.signal("TERM", Long.parseLong(walSender));
            etcd.ctl(0, "del", "--prefix", PREFIX);
            // The standby waits for 180 s and one connection timeout, which a lease that is renewed after 90 s
            // outlasts.
            TimeUnit.NANOSECONDS.sleep(frozen + TimeUnit.SECONDS.toNanos(90) - System.nanoTime());
            harness.thawAgent(old);
            TimeUnit.SECONDS.sleep(2);
            harness.freezeAgent(old);

            DemoNode next = harness.nodesExcept(old).get(0);
            harness.awaitWritesOn(next, frozen);
            harness.await("the guard to kill the former primary", () -> !harness.isPostgresAlive(old));
            harness.assertNoSplitBrain(old, next, frozen);
        }
    }

    /** The backup has the cluster's system identifier, but lacks the last commits. */
    @Test
    void aBootstrapFromABackupIsCanceledWhenTheFormerPrimaryReturns() throws Exception {
        try (EtcdServer etcd = EtcdServer.start();
                ClusterHarness harness = ClusterHarness.create("restored", 2, new LocalCluster.Timers(TTL, 1, 3))
                        .withDcs("etcd3", etcd.section())
                        .started()) {
            DemoNode primary = harness.leader();
            DemoNode empty = harness.nodesExcept(primary).get(0);
            harness.terminate(empty);
            Path backup = Files.move(empty.dataDir(), empty.directory().resolve("backup"));
            Path restored = empty.directory().resolve("restored");
            String restore = "sh -c 'until test -e %s; do sleep 0.1; done; cp -a %s/. %s'"
                    .formatted(restored, backup, empty.dataDir());
            harness.edit(empty, config -> {
                ClusterHarness.section(config, "bootstrap")
                        .putAll(Map.of("method", "restore", "restore", Map.of("command", restore, "no_params", true)));
                return config;
            });
            harness.execute(primary, "CREATE TABLE after_backup AS SELECT 1");
            harness.terminate(primary);
            wipe(etcd);

            harness.start(empty);
            harness.awaitInLog(empty, "Running custom bootstrap script");
            harness.start(primary);
            harness.awaitInLog(primary, "registering its system ID");
            TimeUnit.SECONDS.sleep(5);
            Files.createFile(restored);

            assertThat(harness.leader()).isEqualTo(primary);
            harness.awaitAllStreaming();
            harness.awaitValue(empty, "TABLE after_backup");
        }
    }

    /**
     * The node that ran initdb loses the leader key when the DCS first loses its data. After the second loss, it must
     * not take the key without an election, as it did after initdb. The simulator found this case with seed 1244001160.
     */
    @Test
    void theNodeThatRanInitdbWaitsForThePrimaryAfterTheDcsLosesItsData() throws Exception {
        try (EtcdServer etcd = EtcdServer.start();
                ClusterHarness harness = ClusterHarness.create("founder", 2, new LocalCluster.Timers(TTL, 1, 3))
                        .withDcs("etcd3", etcd.section())
                        .started()) {
            harness.startWriters();
            harness.allowLostTail("an asynchronous primary is replaced");
            DemoNode first = SyncSteps.awaitWrites(harness);
            String systemId = harness.awaitValue(first, "SELECT system_identifier FROM pg_control_system()");
            harness.freezeAgent(first);
            wipe(etcd);
            // A full etcd accepts no writes, so the primary cannot register again.
            HttpRequest alarm = HttpRequest.newBuilder(
                            URI.create("http://" + etcd.hosts().get(0) + "/v3/maintenance/alarm"))
                    .POST(HttpRequest.BodyPublishers.ofString(
                            "{\"action\": \"ACTIVATE\", \"memberID\": 1, \"alarm\": \"NOSPACE\"}"))
                    .build();
            assertThat(HttpClient.newHttpClient()
                            .send(alarm, HttpResponse.BodyHandlers.ofString())
                            .body())
                    .contains("NOSPACE");
            harness.thawAgent(first);
            harness.awaitInLog(first, "the DCS has lost all its data");
            harness.freezeAgent(first);
            harness.killPostgres(first);
            etcd.ctl(0, "alarm", "disarm");
            DemoNode second = harness.nodesExcept(first).get(0);
            harness.awaitWritesOn(second, System.nanoTime());
            harness.thawAgent(first);
            harness.awaitAllStreaming();

            // The new primary's agent hangs just after it has registered the cluster again.
            harness.freezeAgent(second);
            long frozen = System.nanoTime();
            wipe(etcd);
            etcd.ctl(0, "put", PREFIX + "initialize", systemId);

            harness.awaitWritesOn(first, frozen);
            harness.await("the guard to kill the former primary", () -> !harness.isPostgresAlive(second));
            harness.assertNoSplitBrain(second, first, frozen);
        }
    }

    /**
     * The former primary was shut down or has crashed. In the third case, the stale standby has found the DCS empty
     * long before the former primary returns. The simulator found two of them with seeds 1257006101 and 1265005723.
     */
    @ParameterizedTest
    @ValueSource(strings = {"shut down", "crashed", "late"})
    void aStaleStandbyWaitsForTheFormerPrimaryToStart(String formerPrimary) throws Exception {
        int startTimeout = 2 * TTL;
        try (EtcdServer etcd = EtcdServer.start();
                ClusterHarness harness = ClusterHarness.create("stale", 2, new LocalCluster.Timers(TTL, 1, 3))
                        .withDcs("etcd3", etcd.section())
                        .withDynamic("primary_start_timeout", startTimeout)
                        .started()) {
            DemoNode primary = harness.leader();
            DemoNode stale = harness.nodesExcept(primary).get(0);
            harness.terminate(stale);
            harness.execute(primary, "CREATE TABLE missed AS SELECT 1");
            if (formerPrimary.equals("crashed")) {
                harness.killAgentAndPostgres(primary);
            } else {
                harness.terminate(primary);
            }
            wipe(etcd);
            Path recovered = primary.directory().resolve("recovered");
            String slowStart = "until test -e %s; do sleep 0.1; done; false".formatted(recovered);
            // The agent reads the WAL of a crashed primary with pg_waldump before it starts PostgreSQL.
            Path waldump = createBinDir(primary).resolve("pg_waldump");
            Files.delete(waldump);
            Files.writeString(
                    waldump,
                    "#!/bin/sh\n%s\nexec %s/pg_waldump \"$@\"\n".formatted(slowStart, TestedPostgres.binDir()));
            Files.setPosixFilePermissions(waldump, PosixFilePermissions.fromString("rwxr-xr-x"));
            harness.edit(primary, config -> {
                Map<String, Object> postgresql = ClusterHarness.section(config, "postgresql");
                postgresql.put("recovery_conf", Map.of("restore_command", slowStart));
                postgresql.put("bin_dir", waldump.getParent().toString());
                return config;
            });

            if (formerPrimary.equals("late")) {
                harness.start(stale);
                harness.awaitInLog(stale, "No initialize key in DCS");
                harness.freezeAgent(stale);
                TimeUnit.SECONDS.sleep(startTimeout);
                harness.start(primary);
                harness.awaitInLog(primary, "registering system ID");
                TimeUnit.SECONDS.sleep(TTL);
                harness.thawAgent(stale);
            } else {
                harness.start(primary);
                harness.start(stale);
            }
            harness.await(
                    "the election", () -> harness.logOf(stale).matches("(?s).*(may have more WAL|promoted self).*"));
            TimeUnit.SECONDS.sleep(TTL);
            Files.createFile(recovered);

            assertThat(harness.leader()).isEqualTo(primary);
            harness.awaitValue(stale, "TABLE missed");
        }
    }

    private static void wipe(EtcdServer etcd) throws Exception {
        etcd.ctl(0, "del", "--prefix", PREFIX);
        for (String id : etcd.ctl(0, "lease", "list").lines().skip(1).toList()) {
            etcd.ctl(0, "lease", "revoke", id);
        }
    }

    private ClusterHarness cluster(ExternalDcs servers) throws Exception {
        ClusterHarness harness = ClusterHarness.create("lost-keys", 3, new LocalCluster.Timers(TTL, 1, 3))
                .withDcs(servers.section(), servers.settings());
        for (DemoNode node : harness.nodes()) {
            harness.edit(node, config -> {
                ClusterHarness.section(config, "postgresql")
                        .put("bin_dir", createBinDir(node).toString());
                return config;
            });
        }
        return harness.started();
    }

    private Path freezePidFile(DemoNode node) {
        return directory.resolve(node.name() + "-agent");
    }

    /**
     * Creates a bin_dir in which {@code postgres} is a wrapper script. If the file {@link #freezePidFile} contains a
     * pid, the script sends SIGSTOP to that process (the agent) when the server starts.
     */
    private Path createBinDir(DemoNode node) {
        try {
            Path binDir = Files.createDirectories(directory.resolve(node.name() + "-bin"));
            Path real = TestedPostgres.binDir();
            try (Stream<Path> all = Files.list(real)) {
                for (Path program : all.filter(p -> !p.endsWith("postgres")).toList()) {
                    Files.createSymbolicLink(binDir.resolve(program.getFileName()), program);
                }
            }
            Path server = Files.writeString(binDir.resolve("postgres"), """
                    #!/bin/sh
                    case "$*" in
                      *--single*|*--version*|*" -C "*) ;;
                      *) if rm "%1$s-fails-once" 2>/dev/null; then exit 1; fi
                         if [ -s "%1$s" ]; then kill -STOP "$(cat "%1$s")"; fi ;;
                    esac
                    exec "%2$s/postgres" "$@"
                    """.formatted(freezePidFile(node), real));
            Files.setPosixFilePermissions(server, PosixFilePermissions.fromString("rwxr-xr-x"));
            Files.setPosixFilePermissions(directory, PosixFilePermissions.fromString("rwxr-xr-x"));
            return binDir;
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    private static void delete(Dcs dcs, String key) throws Exception {
        dcs.delete(PREFIX + key, Expect.anything(), DCS_TIMEOUT);
    }

    /**
     * Deletes all keys of the cluster. The leader key goes last; otherwise the agents could conclude that an operator
     * had deleted only that key.
     */
    private static void deleteAll(Dcs dcs) throws Exception {
        List<String> keys = dcs.readAll("/service/demo", DCS_TIMEOUT).entries().keySet().stream()
                .sorted(Comparator.comparing(key -> key.endsWith("/leader")))
                .toList();
        for (String key : keys) {
            dcs.delete(key, Expect.anything(), DCS_TIMEOUT);
        }
    }

    /** Waits for the next leader, and checks that the old primary was dead or a standby by then. */
    private static DemoNode awaitNextLeader(ClusterHarness harness, DemoNode old, long since) throws Exception {
        DemoNode next = harness.awaitLeaderOtherThan(old);
        assertThat(harness.isInRecovery(old)).as(old.name() + " accepts writes").isNotEqualTo(Optional.of(false));
        harness.awaitWritesOn(next, since);
        harness.assertNoSplitBrain(old, next, since);
        return next;
    }

    /**
     * PostgreSQL crashes, its agent restarts it as primary and then hangs, and an operator deletes the leader key. No
     * standby may be promoted while the old primary accepts writes. The simulator found this case with random seed
     * 80654.
     */
    private void leaderKeyDeletedDuringARestart(ClusterHarness harness, Dcs dcs) throws Exception {
        DemoNode old = harness.leader();
        harness.awaitWritesOn(old, System.nanoTime());
        long agent = harness.cluster().agent(old).orElseThrow().pid();
        Files.writeString(freezePidFile(old), Long.toString(agent));
        // This marker file makes the postgres wrapper script fail once. The first restart thus fails, and the agent
        // reports in its member key that PostgreSQL is down.
        Files.createFile(Path.of(freezePidFile(old) + "-fails-once"));

        long killed = System.nanoTime();
        harness.killPostgres(old);
        ServerProcess.awaitStopped(agent);
        Files.delete(freezePidFile(old));
        delete(dcs, "leader");

        awaitNextLeader(harness, old, killed);
        harness.thawAgent(old);
        harness.awaitAllStreaming();
    }

    /**
     * In maintenance mode, where the primary runs without a lease, the DCS is unavailable until all leases have
     * expired. An operator then resumes the cluster and requests a failover before the primary's agent has read the DCS
     * again. The candidate must wait for the old primary to step down. The simulator found this case with random seed
     * 102961.
     */
    private static void failoverAfterALongOutageInPause(ClusterHarness harness, ExternalDcs servers, Dcs dcs)
            throws Exception {
        DemoNode old = harness.leader();
        DemoNode next = harness.nodesExcept(old).get(0);
        String config = dcs.readAll("/service/demo", DCS_TIMEOUT)
                .get(PREFIX + "config")
                .orElseThrow()
                .text();
        // Raise loop_wait to 10 s. After a DCS outage the standbys wait only max(loop_wait, retry_timeout) + 2 s for
        // the former leader's agent to return, and with loop_wait 1 that would be too short on a slow machine.
        String slower = config.replaceFirst("\"loop_wait\": ?1,", "\"loop_wait\":10,");
        assertThat(slower).isNotEqualTo(config);
        put(dcs, "config", slower.replaceFirst("\\{", "{\"pause\":true,"));
        for (DemoNode node : harness.nodes()) {
            harness.await(node.name() + " to report maintenance mode", () -> harness.client()
                    .document(node, "/patroni")
                    .map(d -> d.get("pause"))
                    .equals(Optional.of(true)));
        }

        servers.freeze();
        TimeUnit.SECONDS.sleep(TTL);
        harness.freezeAgent(old);
        long frozen = System.nanoTime();
        servers.thaw();
        delete(dcs, "leader");
        delete(dcs, "members/" + old.name());
        put(dcs, "config", slower);
        put(dcs, "failover", "{\"member\":\"" + next.name() + "\"}");

        harness.awaitInLog(next, "waiting for the former leader " + old.name() + " to return");
        harness.awaitWritesOn(old, frozen);
        harness.thawAgent(old);
        assertThat(awaitNextLeader(harness, old, frozen)).isEqualTo(next);
        put(dcs, "config", config);
        harness.awaitAllStreaming();
    }

    private static long countLogLines(ClusterHarness harness, DemoNode node, String fragment) throws IOException {
        return harness.logOf(node)
                .lines()
                .filter(line -> line.contains(fragment))
                .count();
    }

    private static void put(Dcs dcs, String key, String value) throws Exception {
        assertThat(dcs.put(
                                PREFIX + key,
                                value.getBytes(StandardCharsets.UTF_8),
                                Expect.anything(),
                                Optional.empty(),
                                DCS_TIMEOUT)
                        .written())
                .isTrue();
    }

    /**
     * The DCS loses its data, so a standby waits one ttl before it may be promoted, in case the old primary is still
     * running. The standby's agent hangs during that wait, and resumes just after the DCS has lost its data a second
     * time. It must then wait again, because the current primary may still accept writes. The simulator found this case
     * with random seed 106863.
     */
    private static void dcsLosesItsDataTwice(ClusterHarness harness, Dcs dcs) throws Exception {
        DemoNode first = harness.leader();
        DemoNode hanging = harness.nodesExcept(first).get(0);
        String waiting = "the DCS has no /status key and may have lost its data";
        long before = countLogLines(harness, hanging, waiting);
        harness.freezeAgent(first);
        deleteAll(dcs);
        harness.await(
                hanging.name() + " to wait for the lease to expire",
                () -> countLogLines(harness, hanging, waiting) > before);
        harness.freezeAgent(hanging);
        harness.thawAgent(first);
        // Look up the leader again: on a slow machine the first leader's lease may have expired and the third node
        // taken over.
        DemoNode leader = harness.leader();
        harness.awaitWritesOn(leader, System.nanoTime());
        TimeUnit.SECONDS.sleep(TTL);

        long frozen = System.nanoTime();
        harness.freezeAgent(leader);
        deleteAll(dcs);
        harness.thawAgent(hanging);

        awaitNextLeader(harness, leader, frozen);
        harness.thawAgent(leader);
        harness.awaitAllStreaming();
    }
}
