package org.pgregent.it.benchmark;

import static org.assertj.core.api.Assertions.assertThat;
import static org.pgregent.it.benchmark.Results.PATRONI;
import static org.pgregent.it.benchmark.Results.PGREGENT;

import java.io.IOException;
import java.io.InputStream;
import java.net.URI;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.EnumSet;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.Callable;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.TimeUnit;
import java.util.stream.Stream;
import org.pgregent.dcs.etcd.EtcdServer;
import org.pgregent.dcs.testkit.TestedPostgres;
import org.pgregent.host.LocalProcesses;
import org.pgregent.host.StateEntry;
import org.pgregent.it.ClusterHarness;
import org.pgregent.it.DirectWriter;
import org.pgregent.it.PatroniAgent;
import org.pgregent.it.SwitchoverIT;
import org.pgregent.it.SyncSteps;
import org.pgregent.launcher.demo.DemoNode;
import org.pgregent.launcher.demo.LocalCluster;
import picocli.CommandLine;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;

/** Measures pgregent and Patroni under the same conditions. Run by {@code bin/bench}, which documents the options. */
@Command(name = "bin/bench")
final class ComparisonBenchmark implements Callable<Integer> {

    private static final int SETTLE_SECONDS = 20;
    private static final int IDLE_SECONDS = 40;

    private enum Part {
        idle,
        handovers,
        load,
        lost,
        embedded,
        members
    }

    @Option(names = "--only", split = ",")
    private Set<Part> parts = EnumSet.allOf(Part.class);

    @Option(names = "--rounds")
    private int rounds = 5;

    @Option(names = "--no-patroni")
    private boolean noPatroni;

    private Results results;
    private final Results profile = new Results("Where pgregent's CPU time, memory and time without writes go.");

    public static void main(String[] arguments) {
        System.exit(new CommandLine(new ComparisonBenchmark()).execute(arguments));
    }

    @Override
    public Integer call() throws Exception {
        results = new Results("%d cores, Java %s, %s."
                .formatted(
                        Runtime.getRuntime().availableProcessors(),
                        System.getProperty("java.version"),
                        new ProcessBuilder(TestedPostgres.binDir() + "/postgres", "--version")
                                .start()
                                .inputReader()
                                .readLine()
                                .replaceFirst(".*\\((PostgreSQL)\\) (\\S+).*", "$1 $2")));
        try {
            List<String> agents = noPatroni ? List.of(PGREGENT) : List.of(PGREGENT, PATRONI);
            for (String agent : agents) {
                if (!Collections.disjoint(parts, EnumSet.range(Part.idle, Part.lost))) {
                    measureOnEtcd(agent);
                }
            }
            if (parts.contains(Part.embedded)) {
                measureEmbedded();
            }
            for (int size : parts.contains(Part.members) ? List.of(5, 9) : List.<Integer>of()) {
                for (String agent : agents) {
                    try (EtcdServer etcd = EtcdServer.start();
                            Run run = new Run(agent, size, Optional.of(etcd))) {
                        run.start();
                        run.measureIdle(size + " members");
                    }
                }
            }
        } finally {
            results.write(Path.of("../../target/bench"));
            Files.writeString(Path.of("../../target/bench/profile.md"), profile.table());
            System.out.println(
                    "\n" + results.table() + "\nThe samples, this table, a plot and a profile are in target/bench.");
        }
        return 0;
    }

    private void measureOnEtcd(String agent) throws Exception {
        try (EtcdServer etcd = EtcdServer.start();
                Run run = new Run(agent, 3, Optional.of(etcd))) {
            run.start();
            if (parts.contains(Part.idle)) {
                run.measureIdle("loop_wait 1");
                run.configure("\"loop_wait\": 10");
                run.measureIdle("loop_wait 10");
                run.configure("\"loop_wait\": 1");
                // An agent that sleeps for 10 s may not have seen the change yet.
                TimeUnit.SECONDS.sleep(10);
            }
            run.harness.startWriters();
            if (parts.contains(Part.handovers)) {
                for (boolean synchronous : new boolean[] {true, false}) {
                    run.setSynchronous(synchronous);
                    String mode = synchronous ? ", synchronous" : ", asynchronous";
                    run.measure("Switchover" + mode, run::switchOver);
                    run.measure("PostgreSQL killed" + mode, run.harness::killPostgres);
                }
            }
            if (parts.contains(Part.lost)) {
                run.measure("Machine lost, ttl 20", run::powerOff);
            }
            if (parts.contains(Part.load)) {
                assertThat(run.pgbench("-i", "-q", "-s", "50").waitFor())
                        .as("pgbench -i")
                        .isZero();
                run.measure("Switchover at 400 transactions a second, 750 MB", leader -> {
                    Process load = run.pgbench("-n", "-c", "8", "-R", "400", "-T", "600");
                    try {
                        assertThat(load.waitFor(8, TimeUnit.SECONDS))
                                .as("pgbench has exited")
                                .isFalse();
                        run.switchOver(leader);
                    } finally {
                        load.destroy();
                    }
                });
            }
        }
    }

    private void measureEmbedded() throws Exception {
        try (Run run = new Run(PGREGENT, 3, Optional.empty())) {
            run.start();
            run.measureIdle("embedded quorum");
            run.harness.startWriters();
            run.measure("Switchover, embedded quorum", run::switchOver);
            run.measure("Machine lost, ttl 20, embedded quorum", run::powerOff);
        }
    }

    private interface Fault {
        void inject(DemoNode leader) throws Exception;
    }

    /** One cluster in which all agents are of the same kind. */
    private final class Run implements AutoCloseable {
        private final String agent;
        private final Optional<EtcdServer> etcd;
        private final ClusterHarness harness;
        private final Map<DemoNode, PatroniAgent> patronis = new HashMap<>();
        private final List<DemoNode> stopped = new ArrayList<>();
        private boolean synchronous;

        Run(String agent, int size, Optional<EtcdServer> etcd) throws Exception {
            this.agent = agent;
            this.etcd = etcd;
            harness = ClusterHarness.create("bench-" + agent, size, new LocalCluster.Timers(20, 1, 3))
                    // Without this setting, a killed PostgreSQL is restarted instead of failed over.
                    .withDynamic("primary_start_timeout", 0);
            if (etcd.isPresent()) {
                harness.withDcs("etcd3", etcd.get().section());
            }
            stopped.addAll(harness.nodes());
        }

        /** Starts the agents that are not running, and waits until the cluster can fail over. */
        void start() throws Exception {
            for (DemoNode node : stopped) {
                if (agent.equals(PATRONI)) {
                    patronis.put(node, PatroniAgent.start(harness, node));
                } else {
                    harness.start(node);
                }
            }
            stopped.clear();
            harness.awaitAllStreaming();
            SyncSteps.awaitVoters(harness, "/sync", synchronous ? 1 : 0);
        }

        void configure(String settings) throws Exception {
            SyncSteps.patch(harness, "{" + settings + "}");
        }

        void setSynchronous(boolean on) throws Exception {
            synchronous = on;
            configure("\"synchronous_mode\": " + on);
        }

        /** Measures the longest time without a commit on any node, from the fault until the next primary commits. */
        void measure(String figure, Fault fault) throws Exception {
            for (int round = 0; round < rounds; round++) {
                start();
                DemoNode old = harness.leader();
                awaitCommit(List.of(old), System.nanoTime());
                // The fault occurs at a random moment of the HA cycle.
                Thread.sleep(2000 + ThreadLocalRandom.current().nextInt(1000));
                long began = System.nanoTime();
                fault.inject(old);
                long resumed = awaitCommit(harness.nodesExcept(old), began);
                long last = harness.writer(old).acks().stream()
                        .mapToLong(DirectWriter.Ack::nanos)
                        .filter(nanos -> nanos - resumed < 0)
                        .max()
                        .orElseThrow();
                results.add(figure + " (s)", agent, (resumed - last) / 1e9);
                if (agent.equals(PGREGENT) && etcd.isPresent() && stopped.isEmpty()) {
                    recordPhases(figure, old, harness.awaitLeaderOtherThan(old));
                }
            }
            start();
        }

        /** An agent's timings are exact only for its own phases, so both the old and the new leader are queried. */
        private void recordPhases(String figure, DemoNode old, DemoNode next) throws Exception {
            String change = figure.startsWith("Switchover") ? "last_switchover" : "last_failover";
            for (DemoNode node : List.of(old, next)) {
                harness.await("the timings of " + node.name(), () -> {
                    if (!(harness.getJson(node, "/regent/explain").get(change) instanceof Map<?, ?> last
                            && next.name().equals(last.get("to"))
                            && last.get("phases") instanceof Map<?, ?> phases)) {
                        return false;
                    }
                    phases.forEach((phase, seconds) -> {
                        if (node.equals(next)
                                == List.of("without_leader", "promote").contains(phase)) {
                            profile.add(figure + ": " + phase + " (s)", agent, ((Number) seconds).doubleValue());
                        }
                    });
                    return true;
                });
            }
        }

        private long awaitCommit(List<DemoNode> nodes, long since) throws Exception {
            List<DirectWriter.Ack> first = new ArrayList<>();
            harness.await("a commit", () -> {
                nodes.forEach(node -> harness.writer(node).firstAfter(since).ifPresent(first::add));
                return !first.isEmpty();
            });
            return first.get(0).nanos();
        }

        void switchOver(DemoNode leader) throws Exception {
            assertThat(SwitchoverIT.request(leader, "POST", "/switchover", "{\"leader\": \"" + leader.name() + "\"}"))
                    .startsWith("200");
        }

        void powerOff(DemoNode node) throws InterruptedException {
            if (agent.equals(PATRONI)) {
                patronis.remove(node).kill();
            } else {
                harness.killAgent(node);
            }
            harness.killPostgres(node);
            stopped.add(node);
        }

        Process pgbench(String... arguments) throws Exception {
            List<String> command =
                    new ArrayList<>(List.of(TestedPostgres.binDir() + "/pgbench", "-h", "127.0.0.1", "-U", "postgres"));
            command.addAll(List.of("-p", "" + harness.leader().postgresPort()));
            command.addAll(List.of(arguments));
            ProcessBuilder builder = new ProcessBuilder(command)
                    .redirectErrorStream(true)
                    .redirectOutput(ProcessBuilder.Redirect.DISCARD);
            builder.environment().put("PGDATABASE", "postgres");
            builder.environment().put("PGPASSWORD", harness.cluster().password());
            return builder.start();
        }

        /** Records one sample for each member. The CPU time includes the guard process. */
        void measureIdle(String setting) throws Exception {
            TimeUnit.SECONDS.sleep(SETTLE_SECONDS);
            Map<DemoNode, Duration> before = new HashMap<>();
            Map<DemoNode, Map<String, Double>> partsBefore = new HashMap<>();
            for (DemoNode node : harness.nodes()) {
                before.put(node, cpuTime(node));
                partsBefore.put(node, cpuSecondsByComponent(node));
            }
            double requests = dcsRequests();
            TimeUnit.SECONDS.sleep(IDLE_SECONDS);
            if (etcd.isPresent()) {
                results.add(
                        "DCS requests of all agents, " + setting + " (1/s)",
                        agent,
                        (dcsRequests() - requests) / IDLE_SECONDS);
            }
            Map<DemoNode, Duration> used = new HashMap<>();
            for (DemoNode node : harness.nodes()) {
                used.put(node, cpuTime(node).minus(before.get(node)));
            }
            Map<DemoNode, Map<String, Double>> partsAfter = new HashMap<>();
            for (DemoNode node : harness.nodes()) {
                partsAfter.put(node, cpuSecondsByComponent(node));
            }
            DemoNode leader = harness.leader();
            for (DemoNode node : harness.nodes()) {
                String role = node.equals(leader) ? "primary" : "standby";
                if (agent.equals(PGREGENT) && setting.startsWith("loop_wait")) {
                    partsAfter
                            .get(node)
                            .forEach((part, seconds) -> profile.add(
                                    "Idle CPU, %s, %s: %s (%% of a core)".formatted(role, setting, part),
                                    agent,
                                    (seconds - partsBefore.get(node).getOrDefault(part, 0.0)) * 100 / IDLE_SECONDS));
                    ProcessProfile.residentMegabytes(process(node).pid())
                            .forEach((kind, size) -> profile.add("Resident memory: " + kind + " (MB)", agent, size));
                }
                results.add(
                        "Idle CPU, %s, %s (%% of a core)".formatted(role, setting),
                        agent,
                        used.get(node).toMillis() / 10.0 / IDLE_SECONDS);
                String status =
                        Files.readString(Path.of("/proc/" + process(node).pid() + "/status"));
                results.add(
                        "Resident memory, " + setting + " (MB)",
                        agent,
                        sum(status.replace(" kB", ""), "VmRSS:") / 1024);
            }
        }

        private ProcessHandle process(DemoNode node) {
            return agent.equals(PATRONI)
                    ? ProcessHandle.of(patronis.get(node).pid()).orElseThrow()
                    : harness.cluster().agent(node).orElseThrow().toHandle();
        }

        private Duration cpuTime(DemoNode node) throws IOException {
            return Stream.concat(
                            Stream.of(process(node)), LocalProcesses.of(StateEntry.GUARD.in(node.stateDir())).stream())
                    .flatMap(process -> process.info().totalCpuDuration().stream())
                    .reduce(Duration.ZERO, Duration::plus);
        }

        private Map<String, Double> cpuSecondsByComponent(DemoNode node) throws IOException {
            Map<String, Double> seconds =
                    ProcessProfile.cpuSeconds(process(node).pid());
            double named = seconds.values().stream().mapToDouble(part -> part).sum();
            double own = process(node).info().totalCpuDuration().orElseThrow().toMillis() / 1000.0;
            seconds.put("etcd client and other threads", own - named);
            seconds.put("guard", cpuTime(node).toMillis() / 1000.0 - own);
            return seconds;
        }

        private double dcsRequests() throws IOException {
            if (etcd.isEmpty()) {
                return 0;
            }
            try (InputStream in = URI.create("http://" + etcd.get().hosts().get(0) + "/metrics")
                    .toURL()
                    .openStream()) {
                return sum(new String(in.readAllBytes(), StandardCharsets.UTF_8), "grpc_server_msg_received_total");
            }
        }

        @Override
        public void close() throws IOException {
            patronis.values().forEach(PatroniAgent::close);
            harness.allowLostTail("the benchmark kills asynchronous primaries");
            harness.close();
        }
    }

    private static double sum(String text, String prefix) {
        return text.lines()
                .filter(line -> line.startsWith(prefix))
                .mapToDouble(line -> Double.parseDouble(line.replaceAll(".*\\s", "")))
                .sum();
    }
}
