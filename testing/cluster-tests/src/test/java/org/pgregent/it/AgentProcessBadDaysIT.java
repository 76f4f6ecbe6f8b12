package org.pgregent.it;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.within;
import static org.pgregent.it.ClusterHarness.run;

import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.time.LocalDateTime;
import java.time.ZoneId;
import java.time.temporal.ChronoUnit;
import java.util.List;
import java.util.Optional;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import org.pgregent.dcs.etcd.EtcdServer;
import org.pgregent.launcher.demo.DemoNode;

/** Tests failures of the agent's own process while PostgreSQL is healthy. */
@Tag("process")
class AgentProcessBadDaysIT {

    @Test
    void theAgentCanStartNoThread() throws Exception {
        try (EtcdServer etcd = EtcdServer.start();
                ClusterHarness harness = ClusterHarness.create("no-threads", 1, ClusterHarness.LONG_TTL)
                        .withDcs("etcd3", etcd.section())
                        .started()) {
            DemoNode primary = harness.leader();
            String started = harness.awaitValue(primary, OperationsIT.START_TIME_QUERY);
            forbidThreadsAndProcesses(harness.cluster().agent(primary).orElseThrow());
            // Change a PostgreSQL parameter. The agent needs a new thread to apply the change and cannot start one, so
            // it must exit while PostgreSQL keeps running.
            assertParameterChangeTerminatesOnlyTheAgent(etcd, harness, primary, started);
        }
    }

    @Test
    void theAgentCanStartNoThreadAndItsGuardIsDead() throws Exception {
        try (EtcdServer etcd = EtcdServer.start();
                ClusterHarness harness = ClusterHarness.create("no-threads-no-guard", 1, ClusterHarness.LONG_TTL)
                        .withDcs("etcd3", etcd.section())
                        .started()) {
            DemoNode primary = harness.leader();
            Process agent = harness.cluster().agent(primary).orElseThrow();

            // Kill the guard (the process that kills PostgreSQL when the lease expires) while the agent can create no
            // threads or processes. The agent can then neither start a new guard nor stop PostgreSQL in a background
            // task as usual, yet PostgreSQL must be dead when the agent exits.
            harness.freezeAgent(primary);
            forbidThreadsAndProcesses(agent);
            harness.killGuard(primary);
            harness.thawAgent(primary);

            harness.await("the agent to exit", () -> !agent.isAlive());
            assertThat(agent.exitValue()).isEqualTo(1);
            assertThat(harness.logOf(primary)).contains("no guard would stop it in time");
            assertThat(harness.isPostgresAlive(primary))
                    .as(harness.logsOf(primary))
                    .isFalse();
        }
    }

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void theJarIsOverwritten(boolean agentIsRestarted) throws Exception {
        try (EtcdServer etcd = EtcdServer.start();
                ClusterHarness harness = ClusterHarness.create("jar-overwritten", 1, ClusterHarness.LONG_TTL)
                        .withDcs("etcd3", etcd.section())) {
            Path jar = Files.copy(
                    BuildArtifacts.jar(), harness.cluster().directory().resolve("own.jar"));
            harness.cluster().runFrom(jar.toString());
            DemoNode primary = harness.started().leader();
            String started = harness.awaitValue(primary, OperationsIT.START_TIME_QUERY);
            // Simulate a new release: the jar stays valid, but the prepended bytes move its classes to other offsets.
            Path release = Files.write(jar.resolveSibling("release.jar"), new byte[1000]);
            Files.write(release, Files.readAllBytes(jar), StandardOpenOption.APPEND);
            run("cp", release.toString(), jar.toString());
            if (agentIsRestarted) {
                harness.signalAgent(primary, "TERM");
                Process agent = harness.cluster().agent(primary).orElseThrow();
                harness.await("the agent to exit after SIGTERM", () -> !agent.isAlive());
            }
            // To shut down or to change a PostgreSQL parameter, the agent must load further classes from the
            // overwritten jar, which fails. The agent must then exit while PostgreSQL keeps running.
            assertParameterChangeTerminatesOnlyTheAgent(etcd, harness, primary, started);
            assertThat(harness.logOf(primary)).contains("exits after an internal error");
        }
    }

    /** Java takes IST for India's time zone. PostgreSQL has no time zone of that name. */
    @Test
    void postgresDoesNotKnowTheTimeZoneOfTheAgent() throws Exception {
        DemoNode.Host host = new DemoNode.Host("127.0.0.1", List.of("env", "TZ=IST"));
        try (EtcdServer etcd = EtcdServer.start();
                ClusterHarness harness = ClusterHarness.create(
                                "time-zone", List.of(host, host), ClusterHarness.SHORT_TTL)
                        .withDcs("etcd3", etcd.section())
                        .started()) {
            DemoNode old = harness.leader();

            harness.terminate(old);

            DemoNode next = harness.awaitLeaderOtherThan(old);
            String logged = harness.logOf(next)
                    .lines()
                    .filter(line -> line.contains(" INFO: "))
                    .findFirst()
                    .orElseThrow();
            assertThat(LocalDateTime.parse(logged.substring(0, 19).replace(' ', 'T')))
                    .as("the log has the local time")
                    .isCloseTo(LocalDateTime.now(ZoneId.of("Asia/Kolkata")), within(1, ChronoUnit.HOURS));
        }
    }

    @Test
    void theJreIsUpdated(@TempDir Path jre) throws Exception {
        // Give the agent a private JRE made of symbolic links. Only the files from which Java derives java.home are
        // real copies.
        String original = System.getProperty("java.home");
        run("cp", "-RsT", original, jre.toString());
        for (String file : List.of("bin/java", "lib/libjli.so", "lib/server/libjvm.so")) {
            run(
                    "cp",
                    "--remove-destination",
                    original + "/" + file,
                    jre.resolve(file).toString());
        }
        run("chmod", "755", jre.toString());
        DemoNode.Host host = new DemoNode.Host(
                "127.0.0.1", List.of("bash", "-c", "own=$1; shift; exec \"${@/#$0/$own}\"", original, jre.toString()));
        try (EtcdServer etcd = EtcdServer.start();
                ClusterHarness harness = ClusterHarness.create("jre-updated", List.of(host), ClusterHarness.LONG_TTL)
                        .withDcs("etcd3", etcd.section())
                        .started()) {
            DemoNode primary = harness.leader();
            String started = harness.awaitValue(primary, OperationsIT.START_TIME_QUERY);
            Process agent = harness.cluster().agent(primary).orElseThrow();
            assertThat(Path.of("/proc/" + agent.pid() + "/maps")).content().contains(jre + "/lib/server/libjvm.so");

            // Simulate a JRE update: the jspawnhelper of another Java version refuses to start processes for this JVM.
            run(
                    "cp",
                    "--remove-destination",
                    "/bin/false",
                    jre.resolve("lib/jspawnhelper").toString());
            harness.killPostgres(primary);

            harness.await(
                    "a new primary",
                    () -> harness.query(primary, OperationsIT.START_TIME_QUERY)
                                    .filter(time -> !time.equals(started))
                                    .isPresent()
                            && harness.isInRecovery(primary).equals(Optional.of(false)));
            assertThat(agent.isAlive()).isTrue();
        } finally {
            // Delete the symbolic links here, because JUnit's @TempDir cleanup would print a warning for each.
            run("find", jre.toString(), "-type", "l", "-delete");
        }
    }

    private static void forbidThreadsAndProcesses(Process agent) throws Exception {
        // Run prlimit as the agent's user; any other user would need a capability to change the agent's limits.
        String limit = "prlimit --nproc=1 --pid " + agent.pid();
        String user = agent.info().user().orElseThrow();
        run((user.equals(System.getProperty("user.name")) ? limit : "runuser -u " + user + " -- " + limit).split(" "));
    }

    /**
     * Changes a PostgreSQL parameter and asserts that the broken agent exits, and that a restarted agent applies the
     * change without restarting PostgreSQL.
     */
    private static void assertParameterChangeTerminatesOnlyTheAgent(
            EtcdServer etcd, ClusterHarness harness, DemoNode primary, String started) throws Exception {
        Process agent = harness.cluster().agent(primary).orElseThrow();
        etcd.ctl(
                0,
                "put",
                "/service/demo/config",
                "{\"ttl\":60,\"loop_wait\":1,\"retry_timeout\":3"
                        + ",\"postgresql\":{\"parameters\":{\"work_mem\":\"7MB\"}}}");
        harness.await("the agent to exit", () -> !agent.isAlive());
        assertThat(agent.exitValue()).isEqualTo(1);

        harness.start(primary);
        harness.await("the new parameter", () -> harness.query(primary, "SHOW work_mem")
                .filter("7MB"::equals)
                .isPresent());
        assertThat(harness.awaitValue(primary, OperationsIT.START_TIME_QUERY)).isEqualTo(started);
    }
}
