package org.pgregent.it.benchmark;

import java.sql.Connection;
import java.sql.PreparedStatement;
import java.sql.SQLException;
import java.util.Arrays;
import java.util.List;
import org.pgregent.it.ClusterHarness;
import org.pgregent.it.OperationsIT;
import org.pgregent.it.SyncSteps;
import org.pgregent.launcher.demo.DemoNode;
import org.pgregent.launcher.demo.LocalCluster;

/** Measures commit latency in each synchronous mode, for docs/benchmarks.md. Run by {@code bin/bench commits}. */
final class CommitBenchmark {

    private static final int COMMITS = 3000;

    private CommitBenchmark() {}

    public static void main(String[] args) throws Exception {
        for (String mode : List.of("off", "on", "strict", "quorum")) {
            try (ClusterHarness harness = SyncSteps.inMode(
                            ClusterHarness.create("commits", 3, new LocalCluster.Timers(30, 10, 10)), mode)
                    .started()) {
                boolean quorum = mode.equals("quorum");
                SyncSteps.awaitVoters(harness, quorum ? "/quorum" : "/sync", quorum ? 2 : mode.equals("off") ? 0 : 1);
                DemoNode primary = harness.leader();
                harness.execute(primary, "CREATE TABLE commits (i int)");
                medianMillis(harness, primary);
                double managed = medianMillis(harness, primary);
                // Measure again without agents. In maintenance mode PostgreSQL keeps running with its current
                // synchronous_standby_names.
                SyncSteps.patch(harness, "{\"pause\": true}");
                OperationsIT.awaitStatusField(harness, "pause", true);
                for (DemoNode node : harness.nodes()) {
                    harness.killAgent(node);
                }
                System.out.printf(
                        "| %s | `%s` | %.2f ms | %.2f ms |%n",
                        mode,
                        harness.query(primary, SyncSteps.SHOW_STANDBY_NAMES).orElseThrow(),
                        managed,
                        medianMillis(harness, primary));
            }
        }
    }

    private static double medianMillis(ClusterHarness harness, DemoNode primary) throws SQLException {
        long[] nanos = new long[COMMITS];
        try (Connection connection = harness.client().connect(primary);
                PreparedStatement insert = connection.prepareStatement("INSERT INTO commits VALUES (1)")) {
            for (int i = 0; i < COMMITS; i++) {
                long began = System.nanoTime();
                insert.executeUpdate();
                nanos[i] = System.nanoTime() - began;
            }
        }
        Arrays.sort(nanos);
        return nanos[COMMITS / 2] / 1e6;
    }
}
