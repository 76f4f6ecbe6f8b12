package org.pgregent.launcher.it;

import static org.assertj.core.api.Assertions.assertThat;
import static org.pgregent.launcher.it.ClusterHarness.run;

import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.List;
import java.util.Optional;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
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
            forbidThreadsAndProcesses(harness.cluster().agent(primary).orElseThrow());
            // Applying a parameter is a task, and a task needs a thread.
            assertAChangeEndsOnlyTheAgent(etcd, harness, primary, started);
        }
    }

    @Test
    void theAgentCanStartNoThreadAndItsGuardIsDead() throws Exception {
        try (EtcdServer etcd = EtcdServer.start();
                ClusterHarness harness = ClusterHarness.create("no-threads-no-guard", 1, ClusterHarness.LASTING)
                        .withStore("etcd3", etcd.section())
                        .started()) {
            DemoNode primary = harness.leader();
            Process agent = harness.cluster().agent(primary).orElseThrow();

            // The agent can start neither another guard nor the task that would stop PostgreSQL.
            harness.freezeAgent(primary);
            forbidThreadsAndProcesses(agent);
            harness.killGuard(primary);
            harness.thawAgent(primary);

            harness.await("the agent to exit", () -> !agent.isAlive());
            assertThat(agent.exitValue()).isEqualTo(1);
            assertThat(harness.logOf(primary)).contains("no guard would stop it in time");
            assertThat(harness.cluster().isPostgresAlive(primary))
                    .as(harness.logsOf(primary))
                    .isFalse();
        }
    }

    @Test
    void theJarIsOverwritten() throws Exception {
        try (EtcdServer etcd = EtcdServer.start();
                ClusterHarness harness = ClusterHarness.create("jar-overwritten", 1, ClusterHarness.LASTING)
                        .withStore("etcd3", etcd.section())) {
            Path jar = Files.copy(Program.jar(), harness.cluster().folder().resolve("own.jar"));
            harness.cluster().runFrom(jar.toString());
            DemoNode primary = harness.started().leader();
            String started = harness.answer(primary, OperationsIT.STARTED);
            // As in a new release, the jar is valid and its classes are at other offsets.
            Path release = Files.write(jar.resolveSibling("release.jar"), new byte[1000]);
            Files.write(release, Files.readAllBytes(jar), StandardOpenOption.APPEND);
            run("cp", release.toString(), jar.toString());
            // The first change of a parameter needs classes that are not loaded yet.
            assertAChangeEndsOnlyTheAgent(etcd, harness, primary, started);
        }
    }

    @Test
    void theJreIsUpdated(@TempDir Path jre) throws Exception {
        // The agent's JRE consists of symbolic links, except for the files from which Java derives its home directory.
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
                ClusterHarness harness = ClusterHarness.create("jre-updated", List.of(host), ClusterHarness.LASTING)
                        .withStore("etcd3", etcd.section())
                        .started()) {
            DemoNode primary = harness.leader();
            String started = harness.answer(primary, OperationsIT.STARTED);
            Process agent = harness.cluster().agent(primary).orElseThrow();
            assertThat(Path.of("/proc/" + agent.pid() + "/maps")).content().contains(jre + "/lib/server/libjvm.so");

            // The helper of another Java version refuses to work for this JVM.
            run(
                    "cp",
                    "--remove-destination",
                    "/bin/false",
                    jre.resolve("lib/jspawnhelper").toString());
            harness.killPostgres(primary);

            harness.await(
                    "a new primary",
                    () -> harness.query(primary, OperationsIT.STARTED)
                                    .filter(time -> !time.equals(started))
                                    .isPresent()
                            && harness.isInRecovery(primary).equals(Optional.of(false)));
            assertThat(agent.isAlive()).isTrue();
        } finally {
            // JUnit would print a warning for each link.
            run("find", jre.toString(), "-type", "l", "-delete");
        }
    }

    private static void forbidThreadsAndProcesses(Process agent) throws Exception {
        // Only the agent's own user needs no capability to change its limits.
        String limit = "prlimit --nproc=1 --pid " + agent.pid();
        String user = agent.info().user().orElseThrow();
        run((user.equals(System.getProperty("user.name")) ? limit : "runuser -u " + user + " -- " + limit).split(" "));
    }

    /** Changes a parameter. The agent exits over that, and the next one applies it to the same postmaster. */
    private static void assertAChangeEndsOnlyTheAgent(
            EtcdServer etcd, ClusterHarness harness, DemoNode primary, String started) throws Exception {
        Process agent = harness.cluster().agent(primary).orElseThrow();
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
