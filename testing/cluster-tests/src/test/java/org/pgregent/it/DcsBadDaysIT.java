package org.pgregent.it;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import java.util.concurrent.TimeUnit;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.api.parallel.Execution;
import org.junit.jupiter.api.parallel.ExecutionMode;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import org.pgregent.dcs.consul.ConsulServer;
import org.pgregent.dcs.etcd.EtcdServer;
import org.pgregent.dcs.testkit.ServerProcess;
import org.pgregent.launcher.demo.DemoNode;
import org.pgregent.launcher.demo.LocalCluster;

/** Tests a DCS that is slow or unavailable, and changes of the DCS settings. */
@Tag("dcs")
@Tag("etcd")
@Tag("consul")
@Tag("guard")
@Execution(ExecutionMode.CONCURRENT)
class DcsBadDaysIT {

    private static final LocalCluster.Timers DEFAULTS = new LocalCluster.Timers(30, 10, 10);

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void ttlIsRaisedAndLowered(boolean onEtcd) throws Exception {
        // The test changes ttl from 240 s to 300 s and then to 20 s. It waits at most 180 s for the final failover, so
        // that failover can succeed only if the 20 s ttl is in effect.
        try (EtcdServer etcd = EtcdServer.start();
                ClusterHarness harness = ClusterHarness.create("ttl-" + onEtcd, 3, new LocalCluster.Timers(240, 1, 6))
                        .withDynamic("failsafe_mode", true)) {
            (onEtcd ? harness.withDcs("etcd3", etcd.section()) : harness).started();
            DemoNode primary = harness.leader();
            String started = harness.awaitValue(primary, OperationsIT.START_TIME_QUERY);
            harness.startWriters();
            harness.allowLostTail("an asynchronous primary is replaced");

            for (int ttl : new int[] {300, 20}) {
                SyncSteps.patch(harness, "{\"ttl\": " + ttl + "}");
                String replaced = "ttl is " + ttl + " s now";
                harness.await("the leader key to move", () -> harness.logOf(primary)
                        .matches("(?s).*" + replaced + ".*moving the key.*the leader with the lock.*"));
            }
            harness.awaitWritesOn(primary, System.nanoTime() + TimeUnit.SECONDS.toNanos(25));
            assertThat(harness.awaitValue(primary, OperationsIT.START_TIME_QUERY))
                    .isEqualTo(started);
            assertThat(harness.logOf(primary))
                    .as("a failsafe request would block the promotion of the standbys for 300 s")
                    .doesNotContain("failsafe mode: asking");

            harness.freezeAgent(primary);
            DemoNode next = harness.awaitLeaderOtherThan(primary);
            harness.awaitWritesOn(next, System.nanoTime());
            harness.assertNoSplitBrain(primary, next);
        }
    }

    private static ClusterHarness withDefaultTimers(String name, int size, EtcdServer etcd) throws Exception {
        return ClusterHarness.create(name, size, DEFAULTS)
                .withDcs("etcd3", etcd.section())
                .started();
    }

    @Test
    void ttlIsRaisedBecauseEtcdIsSlow() throws Exception {
        try (EtcdServer etcd = EtcdServer.start();
                ClusterHarness harness = withDefaultTimers("slow-etcd-ttl", 1, etcd)) {
            DemoNode primary = harness.leader();
            String started = harness.awaitValue(primary, OperationsIT.START_TIME_QUERY);
            harness.startWriters();

            etcd.clientProxy(0).delay(Duration.ofMillis(1100));
            SyncSteps.patch(harness, "{\"ttl\": 90, \"retry_timeout\": 30}");
            harness.awaitWritesOn(primary, System.nanoTime() + TimeUnit.SECONDS.toNanos(2L * DEFAULTS.ttl()));
            etcd.clientProxy(0).delay(Duration.ZERO);
            harness.awaitInLog(primary, "ttl is 90 s now", "moving the key");
            assertThat(harness.awaitValue(primary, OperationsIT.START_TIME_QUERY))
                    .isEqualTo(started);
        }
    }

    @Test
    void etcdAnswersAfter2200Milliseconds() throws Exception {
        try (EtcdServer etcd = EtcdServer.start();
                ClusterHarness harness = withDefaultTimers("slow-etcd", 3, etcd)) {
            DemoNode primary = harness.leader();
            String started = harness.awaitValue(primary, OperationsIT.START_TIME_QUERY);
            harness.startWriters();
            harness.allowLostTail("an asynchronous primary is killed");

            etcd.clientProxy(0).delay(Duration.ofMillis(1100));
            harness.awaitWritesOn(primary, System.nanoTime() + TimeUnit.SECONDS.toNanos(2L * DEFAULTS.ttl()));
            assertThat(harness.awaitValue(primary, OperationsIT.START_TIME_QUERY))
                    .isEqualTo(started);

            long lost = System.nanoTime();
            harness.killAgentAndPostgres(primary);
            long replaced = harness.await("writes on another node", () -> harness.nodesExcept(primary).stream()
                    .anyMatch(node -> harness.writer(node).firstAfter(lost).isPresent()));
            System.out.printf("MEASURED failover with a slow etcd: %.1f s%n", (replaced - lost) / 1e9);
        }
    }

    /** Consul then deletes the leader key and the member key at once, and the primary's agent cannot learn of that. */
    @Test
    void theConsulAgentOfThePrimaryLeavesTheConsulCluster(@TempDir Path directory) throws Exception {
        try (ConsulServer consul = ConsulServer.start(directory);
                ConsulServer.Client first = consul.startClient("first");
                ConsulServer.Client second = consul.startClient("second");
                ClusterHarness harness = ClusterHarness.create("consul-leaves", 2, new LocalCluster.Timers(60, 10, 10))
                        .withDcs("consul", first.section())) {
            DemoNode onSecond = harness.nodes().get(1);
            edit(harness, onSecond, "consul", second.section());
            DemoNode primary = harness.started().leader();
            DemoNode standby = harness.nodesExcept(primary).get(0);
            harness.startWriters();
            harness.allowLostTail("an asynchronous primary is replaced");
            harness.awaitWritesOn(primary, System.nanoTime());

            // Neither agent may react before the Consul agent has exited: the primary would see that its lease is gone.
            ServerProcess leaving = (primary.equals(onSecond) ? second : first).process();
            harness.freezeAgent(primary);
            harness.freezeAgent(standby);
            ClusterHarness.signal("INT", leaving.pid());
            harness.await("the Consul agent to exit", () -> !leaving.alive());
            harness.thawAgent(primary);
            harness.thawAgent(standby);

            harness.awaitWritesOn(standby, System.nanoTime());
            harness.assertNoSplitBrain(primary, standby);
            assertThat(harness.logOf(primary)).contains("skip_leave_on_interrupt = true");
        }
    }

    @Test
    void theConsulTokenIsRotated(@TempDir Path directory) throws Exception {
        String management = UUID.randomUUID().toString();
        String expiring = UUID.randomUUID().toString();
        String accessor = UUID.randomUUID().toString();
        try (ConsulServer consul = ConsulServer.start(directory, ConsulServer.Options.acl(management));
                ClusterHarness harness = ClusterHarness.create("consul-token", 1, DEFAULTS)) {
            String host = consul.section(0).get("host").toString();
            List<String> tokens = List.of(
                    "env", "CONSUL_HTTP_ADDR=" + host, "CONSUL_HTTP_TOKEN=" + management, "consul", "acl", "token");
            run(tokens, "create", "-accessor=" + accessor, "-secret=" + expiring, "-policy-name=global-management");
            harness.withDcs("consul", Map.of("host", host, "token", expiring, "register_service", true))
                    .started()
                    .startWriters();

            assertWritesContinue(harness, primary -> {
                reload(harness, primary, "consul", Map.of("token", management));
                run(tokens, "delete", "-id=" + accessor);
            });
            harness.await("a registration with the new token", () -> harness.logOf(harness.leader())
                    .matches("(?s).*The new DCS credentials work.*Register service.*"));
        }
    }

    @Test
    void theEtcdPasswordIsChangedAfterTheReload() throws Exception {
        try (EtcdServer etcd = EtcdServer.start();
                ClusterHarness harness = ClusterHarness.create("etcd-user", 1, DEFAULTS)) {
            etcd.enableAuthentication("agent", "old");
            Map<String, Object> section = new HashMap<>(etcd.section());
            section.putAll(Map.of("username", "agent", "password", "old"));
            harness.withDcs("etcd3", section).started().startWriters();

            assertWritesContinue(harness, primary -> reload(harness, primary, "etcd3", Map.of("password", "new")));
            harness.awaitInLog(harness.leader(), "The new DCS credentials do not work");

            assertWritesContinue(harness, primary -> {
                etcd.ctl(0, "user", "delete", "agent");
                etcd.ctl(0, "user", "add", "agent:new");
                etcd.ctl(0, "user", "grant-role", "agent", "keys");
            });
            harness.awaitInLog(harness.leader(), "The new DCS credentials work");
        }
    }

    private interface Change {
        void apply(DemoNode primary) throws Exception;
    }

    /** Asserts that the primary outlasts the lease that it had at the time of the change. */
    private static void assertWritesContinue(ClusterHarness harness, Change change) throws Exception {
        DemoNode primary = harness.leader();
        String started = harness.awaitValue(primary, OperationsIT.START_TIME_QUERY);
        change.apply(primary);
        harness.awaitWritesOn(primary, System.nanoTime() + TimeUnit.SECONDS.toNanos(DEFAULTS.ttl()));
        assertThat(harness.awaitValue(primary, OperationsIT.START_TIME_QUERY)).isEqualTo(started);
    }

    private static void edit(ClusterHarness harness, DemoNode node, String section, Map<String, Object> settings)
            throws IOException {
        harness.edit(node, config -> {
            ClusterHarness.section(config, section).putAll(settings);
            return config;
        });
    }

    private static void reload(ClusterHarness harness, DemoNode node, String section, Map<String, Object> settings)
            throws Exception {
        edit(harness, node, section, settings);
        int logged = harness.logOf(node).length();
        harness.signalAgent(node, "HUP");
        harness.await("the reload", () -> harness.logOf(node).indexOf("changed settings", logged) >= 0);
    }

    private static void run(List<String> program, String... arguments) throws Exception {
        ClusterHarness.run(Stream.concat(program.stream(), Stream.of(arguments)).toArray(String[]::new));
    }

    /** Docker Compose generates such names. Java's URI class, and with it gRPC and the HTTP client, rejects them. */
    @Test
    void theHostNameOfTheDcsHasAnUnderscore(@TempDir Path directory) throws Exception {
        List<DemoNode.Host> host = List.of(resolving("dcs_1", directory.resolve("hosts")));
        try (EtcdServer etcd = EtcdServer.start();
                ConsulServer consul = ConsulServer.start(directory.resolve("consul"), ConsulServer.Options.plain(1))) {
            Map<String, String> addresses = Map.of(
                    "etcd3",
                    etcd.hosts().get(0),
                    "consul",
                    consul.section(0).get("host").toString());
            for (String section : addresses.keySet()) {
                String url = "http://" + addresses.get(section).replace("127.0.0.1", "dcs_1");
                try (ClusterHarness harness = ClusterHarness.create("underscore-" + section, host, DEFAULTS)
                        .withDcs(section, Map.of("url", url))
                        .started()) {
                    harness.execute(harness.leader(), "CREATE TABLE t ()");
                    assertThat(harness.logOf(harness.leader())).doesNotContain("ERROR");
                }
            }
        }
    }

    /** Returns a host whose agent resolves names only from the given file, without caching. */
    private static DemoNode.Host resolving(String name, Path hostsFile) throws IOException {
        Files.writeString(hostsFile, "127.0.0.1 localhost " + name + "\n");
        Files.setPosixFilePermissions(hostsFile.getParent(), PosixFilePermissions.fromString("rwxr-xr-x"));
        return new DemoNode.Host(
                "127.0.0.1",
                List.of("env", "JAVA_TOOL_OPTIONS=-Dsun.net.inetaddr.ttl=0 -Djdk.net.hosts.file=" + hostsFile));
    }

    @Test
    void dnsIsAwayAndTheEmbeddedQuorumUsesHostNames(@TempDir Path directory) throws Exception {
        Path hostsFile = directory.resolve("hosts");
        try (ClusterHarness harness =
                ClusterHarness.create("no-dns-embedded", List.of(resolving("dcs.test", hostsFile)), DEFAULTS)) {
            Path file = harness.nodes().get(0).configFile();
            DemoNode.QuorumPorts ports = harness.nodes().get(0).quorum();
            Files.writeString(
                    file, Files.readString(file).replace("127.0.0.1:" + ports.peer(), "dcs.test:" + ports.peer()));
            DemoNode primary = harness.started().leader();
            String started = harness.awaitValue(primary, OperationsIT.START_TIME_QUERY);
            harness.startWriters();

            Files.writeString(hostsFile, "127.0.0.1 localhost\n");

            harness.awaitWritesOn(primary, System.nanoTime() + TimeUnit.SECONDS.toNanos(DEFAULTS.ttl() + 15));
            assertThat(harness.awaitValue(primary, OperationsIT.START_TIME_QUERY))
                    .isEqualTo(started);
        }
    }

    @Test
    void dnsIsAwayWhileEtcdRestarts(@TempDir Path directory) throws Exception {
        Path hostsFile = directory.resolve("hosts");
        DemoNode.Host host = resolving("dcs.test", hostsFile);
        try (EtcdServer etcd = EtcdServer.start();
                ClusterHarness harness = ClusterHarness.create("no-dns", List.of(host), DEFAULTS)
                        // Set use_proxies so that the agent keeps using the host name. Otherwise it would learn etcd's
                        // IP address from the etcd member list and would not need DNS.
                        .withDcs(
                                "etcd3",
                                Map.of(
                                        "hosts",
                                        "dcs.test:" + etcd.clientProxy(0).port(),
                                        "use_proxies",
                                        true))
                        .started()) {
            harness.startWriters();

            assertWritesContinue(harness, primary -> {
                Files.writeString(hostsFile, "127.0.0.1 localhost\n");
                etcd.kill(0);
                etcd.start(0);
            });
        }
    }
}
