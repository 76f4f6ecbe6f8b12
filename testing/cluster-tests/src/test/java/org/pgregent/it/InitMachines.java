package org.pgregent.it;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.stream.Collectors;
import org.pgregent.dcs.testkit.TestedPostgres;
import org.pgregent.host.Deadline;
import org.pgregent.host.LocalProcesses;
import org.pgregent.launcher.demo.DemoNode;

/**
 * Three machines with the files of {@code regent init}, and an application that connects through their poolers.
 * Requires root.
 */
public final class InitMachines implements AutoCloseable {

    public final ClusterHarness harness;
    final Namespaces network = new Namespaces(3);
    private final Path ca;

    public InitMachines(String name, String... options) throws Exception {
        harness = InitFiles.withPgBouncer(name, network.hosts(), options).started();
        // A client that names a file of a node would be killed with that node.
        ca = Files.copy(InitFiles.ca(harness), harness.cluster().directory().resolve("ca.crt"));
        harness.execute(harness.leader(), "CREATE USER app PASSWORD 'secret'");
        harness.execute(harness.leader(), "CREATE DATABASE app OWNER app");
    }

    /** Returns the primary once all is well. */
    public DemoNode awaitOk() throws Exception {
        harness.awaitAllStreaming();
        SyncSteps.awaitVoters(harness, "/quorum", 2);
        Headline.await(harness, harness.leader(), 0, "OK: n. is the primary, and n. and n. are streaming.");
        return harness.leader();
    }

    public String ctl(DemoNode node, String command) throws IOException, InterruptedException {
        return Restores.ctl(node, "", command);
    }

    public DemoNode quorumLeader() throws Exception {
        return LostQuorumLeaderIT.quorumLeader(harness);
    }

    void cutOff(DemoNode node) throws Exception {
        for (DemoNode other : harness.nodesExcept(node)) {
            network.drop(node, other);
            network.drop(other, node);
        }
    }

    /** The other machines see no connection close. */
    public void powerOff(DemoNode node) throws Exception {
        cutOff(node);
        harness.killAgentAndPostgres(node);
        LocalProcesses.killAll(node.directory(), List.of());
    }

    public void powerOn(DemoNode node) throws Exception {
        network.heal();
        harness.start(node);
    }

    /** Starts a client program with a URL that lists the poolers of these nodes. */
    SetupProcess client(List<DemoNode> nodes, String parameters, String program, String... arguments)
            throws IOException {
        List<String> command =
                new ArrayList<>(List.of(TestedPostgres.binDir().resolve(program).toString()));
        command.addAll(List.of(arguments));
        command.add(nodes.stream()
                .map(node -> node.at(6432))
                .collect(Collectors.joining(
                        ",",
                        "postgresql://app@",
                        "/app?connect_timeout=10&sslmode=verify-ca&sslrootcert=" + ca + parameters)));
        return SetupProcess.start(harness.cluster().directory(), command, Map.of("PGPASSWORD", "secret"), "");
    }

    /** Runs pgbench through these poolers during the work, and returns the longest latency. No transaction may fail. */
    public Duration assertNoFailureDuring(List<DemoNode> nodes, Pooler.Work work) throws Exception {
        client(nodes, "", "pgbench", "-iq").succeeds();
        Path log = harness.cluster().directory().resolve("latency");
        SetupProcess pgbench = client(
                nodes,
                TestedPostgres.major() < 16 ? "" : "&load_balance_hosts=random",
                "pgbench",
                "-nl",
                "-Mprepared",
                "-c8",
                "-R100",
                "-T3600",
                "-P1",
                "--log-prefix=" + log);
        try {
            pgbench.awaitOutput("progress: 2");
            work.run();
            assertThat(pgbench.process().isAlive()).as(pgbench.text()).isTrue();
            ClusterHarness.signal("ALRM", pgbench.process().pid());
            assertThat(pgbench.succeeds()).contains("number of failed transactions: 0 ");
        } finally {
            pgbench.process().destroyForcibly();
        }
        return Duration.ofNanos(1000
                * Collections.max(
                        Pooler.latencies(Path.of(log + "." + pgbench.process().pid()))));
    }

    @Override
    public void close() throws IOException {
        try (network) {
            harness.close();
        }
    }

    public ProcessHandle agent(DemoNode node) {
        return harness.cluster().agent(node).orElseThrow().toHandle();
    }

    /** Stops the agent, the guard and PostgreSQL for some time, as a hypervisor may. */
    public void freeze(DemoNode node, Duration time) throws Exception {
        harness.freezeAgent(node);
        Deadline end = Deadline.in(time);
        harness.freezeGuard(node);
        harness.freezePostgres(node);
        end.pause(time);
        harness.thawGuard(node);
        harness.thawAgent(node);
        harness.thawPostgres(node);
    }
}
