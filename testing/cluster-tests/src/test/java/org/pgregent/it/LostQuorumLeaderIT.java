package org.pgregent.it;

import static org.assertj.core.api.Assertions.assertThat;
import static org.pgregent.it.Restores.ctl;

import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.pgregent.launcher.demo.DemoNode;

/** With the timers of {@code regent init}, a standby's machine is lost while it leads the embedded quorum. */
@Tag("zookeeper")
@Tag("failsafe")
@Tag("guard")
@Timeout(1800)
class LostQuorumLeaderIT {

    private static final int LOSSES = Integer.parseInt(System.getenv().getOrDefault("LOSSES", "3"));

    @Test
    void thePrimaryKeepsRunning() throws Exception {
        try (Namespaces network = new Namespaces(3);
                ClusterHarness harness =
                        InitFiles.cluster("quorum-leader", network.hosts()).started()) {
            harness.startWriters();
            for (int lost = 0; lost < LOSSES; ) {
                harness.awaitAllStreaming();
                SyncSteps.awaitVoters(harness, "/quorum", 2);
                DemoNode primary = SyncSteps.awaitWrites(harness);
                DemoNode victim = quorumLeader(harness);
                if (victim.equals(primary)) {
                    ctl(primary, "", "switchover --force");
                    continue;
                }
                String started = harness.awaitValue(primary, OperationsIT.START_TIME_QUERY);
                int logged = harness.logOf(primary).length();
                long cut = System.nanoTime();
                for (DemoNode other : harness.nodesExcept(victim)) {
                    network.drop(victim, other);
                    network.drop(other, victim);
                }
                harness.awaitWritesOn(primary, cut + TimeUnit.SECONDS.toNanos(12));
                assertThat(harness.logOf(primary).substring(logged)).doesNotContain("demoted self");
                assertThat(harness.awaitValue(primary, OperationsIT.START_TIME_QUERY))
                        .isEqualTo(started);
                System.out.println("MEASURED loss " + ++lost + ": "
                        + harness.logOf(primary)
                                .substring(logged)
                                .lines()
                                .filter(line -> line.contains("will be stopped in"))
                                .reduce((earlier, later) -> later)
                                .orElse("the lease was never in danger"));
                network.heal();
            }
        }
    }

    static DemoNode quorumLeader(ClusterHarness harness) throws Exception {
        List<DemoNode> leaders = new ArrayList<>();
        harness.await("a quorum of three", () -> {
            leaders.clear();
            int serving = 0;
            for (DemoNode node : harness.nodes()) {
                Process srvr = new ProcessBuilder(
                                "sh",
                                "-c",
                                "echo srvr | timeout 20 openssl s_client -quiet -cert node.crt -key node.key -connect "
                                        + node.at(2181) + " 2>&1")
                        .directory(node.configFile().toFile())
                        .start();
                String status = new String(srvr.getInputStream().readAllBytes(), StandardCharsets.US_ASCII);
                serving += status.contains("Mode: ") ? 1 : 0;
                if (status.contains("Mode: leader")) {
                    leaders.add(node);
                }
            }
            return serving == 3 && leaders.size() == 1;
        });
        return leaders.get(0);
    }
}
