package org.pgregent.it.benchmark;

import java.util.List;
import org.pgregent.it.ClusterHarness;
import org.pgregent.it.Haproxy;
import org.pgregent.it.Pooler;
import org.pgregent.it.PoolerIT;
import org.pgregent.it.SyncSteps;
import org.pgregent.launcher.demo.LocalCluster;

/** Measures what a client of PgBouncer notices of 20 switchovers. Run by {@code bin/bench pooler}. */
final class SwitchoverBenchmark {

    private static final LocalCluster.Timers DEFAULT_TIMERS = new LocalCluster.Timers(30, 10, 10);

    private SwitchoverBenchmark() {}

    public static void main(String[] args) throws Exception {
        for (String mode : List.of("off", "on")) {
            try (ClusterHarness harness =
                            SyncSteps.inMode(ClusterHarness.create("switchovers", 3, DEFAULT_TIMERS), mode);
                    Pooler pooler = Pooler.on(harness.nodes().get(0), harness)) {
                measure("`databases_file`", mode, harness, pooler);
            }
            for (int checkMillis : mode.equals("off") ? List.of(500, 100) : List.of(500)) {
                try (ClusterHarness harness = SyncSteps.inMode(
                                ClusterHarness.create("switchovers-" + checkMillis, 3, DEFAULT_TIMERS), mode);
                        Haproxy haproxy = Haproxy.inFrontOf(harness, checkMillis);
                        Pooler pooler = Pooler.before(haproxy, harness)) {
                    measure("`target` (HAProxy, `inter %dms`)".formatted(checkMillis), mode, harness, pooler);
                }
            }
        }
    }

    private static void measure(String route, String mode, ClusterHarness harness, Pooler pooler) throws Exception {
        harness.started();
        Pooler.Load load =
                pooler.assertNoFailureDuring(() -> PoolerIT.switchOverTwentyTimes(harness, pooler, mode.equals("on")));
        System.out.printf(
                "| %s | %s | %d | %d ms |%n",
                route, mode, load.transactions(), load.longestLatency().toMillis());
    }
}
