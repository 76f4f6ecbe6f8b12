package org.pgregent.it;

import static org.assertj.core.api.Assertions.assertThat;
import static org.pgregent.it.Restores.ctl;

import java.io.IOException;
import java.net.http.HttpResponse;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.LocalTime;
import java.time.ZoneId;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.ThreadLocalRandom;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.pgregent.launcher.demo.DemoNode;

/**
 * With the timers of {@code regent init}, a standby's machine is lost while it leads the embedded quorum. The machine
 * alternately freezes, so that its ports still accept connections, and drops all packets.
 */
@Tag("zookeeper")
@Tag("failsafe")
@Tag("guard")
@Timeout(1800)
class LostQuorumLeaderIT {

    /** The number of losses in each of the two clusters. */
    private static final int LOSSES = Integer.parseInt(System.getenv().getOrDefault("LOSSES", "2"));

    /** This is longer than the ttl, so it includes the expiry of the lost member's key. */
    private static final Duration OBSERVED = Duration.ofSeconds(12);

    private static final Pattern TIME_LEFT = Pattern.compile("(?m)^pgregent_lease_remaining_seconds\\S* (\\S+)$");

    private enum Loss {
        FROZEN,
        DROPPED
    }

    @Test
    void thePrimaryKeepsRunning() throws Exception {
        try (Namespaces network = new Namespaces(3);
                ClusterHarness harness = InitFiles.cluster("quorum-leader", network.hosts())) {
            loseLeaders(harness.started(), network);
        }
    }

    @Test
    void thePrimaryKeepsRunningWithoutTls() throws Exception {
        try (Namespaces network = new Namespaces(3);
                ClusterHarness harness = InitFiles.cluster("quorum-leader-plain", network.hosts())) {
            for (DemoNode node : harness.nodes()) {
                Path file = node.configFile().resolve("node.yml");
                Files.writeString(file, Files.readString(file).replaceAll("(?m)^ {4}(cacert|cert|key): .*\n", ""));
                assertThat(usesTls(node)).isFalse();
            }
            loseLeaders(harness.started(), network);
        }
    }

    private static void loseLeaders(ClusterHarness harness, Namespaces network) throws Exception {
        harness.startWriters();
        for (int lost = 0; lost < LOSSES; ) {
            harness.awaitAllStreaming();
            SyncSteps.awaitVoters(harness, "/quorum", 2);
            DemoNode primary = SyncSteps.awaitWrites(harness);
            DemoNode victim = quorumLeader(harness);
            // The order of the IDs decides who wins the election, and in which order a client tries the servers.
            DemoNode wanted = harness.nodesExcept(victim).get(lost / 3 % 2);
            if (primary.equals(wanted)) {
                lose(harness, network, primary, victim, lost++ % 2 == 0 ? Loss.FROZEN : Loss.DROPPED);
            } else {
                ctl(primary, "", "switchover --force --candidate " + wanted.name());
            }
        }
    }

    private static void lose(ClusterHarness harness, Namespaces network, DemoNode primary, DemoNode victim, Loss loss)
            throws Exception {
        String started = harness.awaitValue(primary, OperationsIT.START_TIME_QUERY);
        int logged = harness.logOf(primary).length();
        // The time that is left depends on how long ago the lease was renewed.
        Thread.sleep(ThreadLocalRandom.current().nextInt(1000));
        if (loss == Loss.FROZEN) {
            harness.freezeAgent(victim);
            harness.freezePostgres(victim);
        } else {
            for (DemoNode other : harness.nodesExcept(victim)) {
                network.drop(victim, other);
                network.drop(other, victim);
            }
        }
        try {
            LocalTime lostAt = LocalTime.now(ZoneId.systemDefault());
            long end = System.nanoTime() + OBSERVED.toNanos();
            Duration left = leastTimeLeft(harness, primary, end);
            System.out.printf(
                    "MEASURED %s %s at %s, TLS %s: %d ms were left on %s%n",
                    victim.name(), loss, lostAt, usesTls(victim), left.toMillis(), primary.name());
            assertThat(harness.logOf(primary).substring(logged)).doesNotContain("demoted self");
            harness.awaitWritesOn(primary, end);
            assertThat(harness.awaitValue(primary, OperationsIT.START_TIME_QUERY))
                    .isEqualTo(started);
        } finally {
            if (loss == Loss.FROZEN) {
                harness.thawPostgres(victim);
                harness.thawAgent(victim);
            } else {
                network.heal();
            }
        }
    }

    /**
     * Returns how close the primary came to demoting itself. The result is a lower bound, because each deadline is
     * taken to apply until the next sample has arrived.
     */
    private static Duration leastTimeLeft(ClusterHarness harness, DemoNode primary, long endNanos) throws Exception {
        long least = Long.MAX_VALUE;
        long deadline = demotionNanos(harness, primary);
        do {
            Thread.sleep(50);
            long next = demotionNanos(harness, primary);
            least = Math.min(least, deadline - System.nanoTime());
            deadline = next;
        } while (System.nanoTime() - endNanos < 0);
        return Duration.ofNanos(least);
    }

    /** Returns the earliest time at which the primary could demote itself, which is now if it does not answer. */
    private static long demotionNanos(ClusterHarness harness, DemoNode primary) throws Exception {
        long asked = System.nanoTime();
        Optional<HttpResponse<String>> metrics = harness.client().get(primary, "/metrics");
        if (metrics.isEmpty()) {
            return asked;
        }
        Matcher left = TIME_LEFT.matcher(metrics.get().body());
        assertThat(left.find()).as(metrics.get().body()).isTrue();
        return asked + (long) (Double.parseDouble(left.group(1)) * 1e9);
    }

    private static boolean usesTls(DemoNode node) throws IOException {
        return Files.readString(node.configFile().resolve("node.yml")).contains("\n    cert: ");
    }

    private static String serverStatus(DemoNode node) throws IOException {
        String command = usesTls(node)
                ? "echo srvr | openssl s_client -quiet -cert node.crt -key node.key -connect " + node.at(2181)
                : "exec 3<>/dev/tcp/" + node.host().address() + "/2181 && printf srvr >&3 && cat <&3";
        Process srvr = new ProcessBuilder("timeout", "20", "bash", "-c", command)
                .directory(node.configFile().toFile())
                .redirectErrorStream(true)
                .start();
        return new String(srvr.getInputStream().readAllBytes(), StandardCharsets.US_ASCII);
    }

    static DemoNode quorumLeader(ClusterHarness harness) throws Exception {
        List<DemoNode> leaders = new ArrayList<>();
        harness.await("a quorum of three", () -> {
            leaders.clear();
            int serving = 0;
            for (DemoNode node : harness.nodes()) {
                String status = serverStatus(node);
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
