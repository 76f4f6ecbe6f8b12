package org.pgregent.it.benchmark;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.LinkedHashMap;
import java.util.Map;
import org.pgregent.it.InitFiles;
import org.pgregent.it.InitMachines;
import org.pgregent.launcher.demo.DemoNode;

/** Measures the agents of an idle cluster with the settings of {@code regent init}. Run by {@code bin/bench idle}. */
final class IdleBenchmark {
    private IdleBenchmark() {}

    public static void main(String[] arguments) throws Exception {
        Duration period = Duration.ofSeconds(Long.parseLong(arguments[0]));
        try (InitMachines machines = new InitMachines("idle-benchmark", "--pooler", InitFiles.ANY_PGBOUNCER)) {
            DemoNode primary = machines.awaitOk();
            // The first period is left to the JIT compiler.
            Thread.sleep(period.toMillis());
            Map<DemoNode, Duration> before = new LinkedHashMap<>();
            for (DemoNode node : machines.harness.nodes()) {
                before.put(node, processorTime(machines.agent(node)));
            }
            Thread.sleep(period.toMillis());
            System.out.println("| Agent | CPU, percent of a core | Resident MB | Of which anonymous | Threads |");
            System.out.println("| --- | --- | --- | --- | --- |");
            for (DemoNode node : machines.harness.nodes()) {
                ProcessHandle agent = machines.agent(node);
                System.out.printf(
                        "| %s | %.2f | %d | %d | %d |%n",
                        node.equals(primary) ? "primary" : "standby",
                        100.0 * processorTime(agent).minus(before.get(node)).toMillis() / period.toMillis(),
                        status(agent, "VmRSS") / 1024,
                        status(agent, "RssAnon") / 1024,
                        status(agent, "Threads"));
            }
        }
    }

    private static Duration processorTime(ProcessHandle process) {
        return process.info().totalCpuDuration().orElseThrow();
    }

    private static long status(ProcessHandle process, String field) throws IOException {
        String text = Files.readString(Path.of("/proc/" + process.pid() + "/status"));
        return Long.parseLong(text.replaceFirst("(?s).*" + field + ":\\s*(\\d+).*", "$1"));
    }
}
