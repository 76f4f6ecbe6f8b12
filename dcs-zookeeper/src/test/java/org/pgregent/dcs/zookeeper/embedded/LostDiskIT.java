package org.pgregent.dcs.zookeeper.embedded;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.DirectoryStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.TimeUnit;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import org.pgregent.dcs.spi.Dcs;
import org.pgregent.dcs.spi.Expect;
import org.pgregent.dcs.zookeeper.ServerStatus;

/**
 * Tests embedded ZooKeeper servers that have lost their data (see {@code docs/quorum.md}). Such a server must not vote
 * at once, because it could help elect a leader that lacks committed writes. A new ensemble, in which no server has
 * data yet, must still be able to start.
 */
@Timeout(value = 420, threadMode = Timeout.ThreadMode.SEPARATE_THREAD)
class LostDiskIT {

    private static final Duration TTL = Duration.ofSeconds(10);
    private static final Duration CALL = Duration.ofSeconds(5);

    private static void write(Ensemble ensemble, String key, int... servers) throws Exception {
        try (Dcs dcs = ensemble.connect("n1", TTL, servers)) {
            Ensemble.await(
                    "a write of " + key, () -> dcs.put(key, new byte[1], Expect.anything(), Optional.empty(), CALL)
                            .written());
        }
    }

    /** Writes the key and waits until all three servers have logged it. A write alone waits only for a majority. */
    private static void writeToAll(Ensemble ensemble, String key) throws Exception {
        write(ensemble, key, 1);
        for (int server : List.of(1, 2, 3)) {
            Ensemble.await("server " + server + " logs " + key, () -> logWith(key, ensemble, server)
                    .isPresent());
        }
    }

    private static Optional<Path> logWith(String key, Ensemble ensemble, int server) throws IOException {
        try (DirectoryStream<Path> logs =
                Files.newDirectoryStream(ensemble.workDirectory().resolve("peer" + server + "/version-2"), "log.*")) {
            for (Path log : logs) {
                if (Files.readString(log, StandardCharsets.ISO_8859_1).contains(key)) {
                    return Optional.of(log);
                }
            }
        }
        return Optional.empty();
    }

    private static boolean has(Ensemble ensemble, String key, int server) throws Exception {
        try (Dcs dcs = ensemble.connect("n2", TTL, server)) {
            return dcs.readAll("/it", Duration.ofSeconds(20)).get(key).isPresent();
        }
    }

    private static Ensemble ensemble(boolean protectedByTlsAndSecret) throws Exception {
        return protectedByTlsAndSecret
                ? new Ensemble(3, Optional.of(Ensemble.SECRET)).withTls()
                : new Ensemble(3, Optional.empty());
    }

    /**
     * Commits a write on servers 1 and 3 only, then wipes server 3 and leaves server 1 down, so that no running server
     * has the write.
     */
    private static void keepLastWriteOnlyOnServer1(Ensemble ensemble) throws Exception {
        ensemble.startAll();
        ensemble.awaitQuorum(1, 2, 3);
        writeToAll(ensemble, "/it/of-all");
        ensemble.kill(2);
        write(ensemble, "/it/of-1-and-3", 1, 3);
        ensemble.killAll();
        ensemble.loseDisk(3);
        ensemble.start(2);
        ensemble.start(3);
        awaitLog(ensemble, 3, "servers [2] have data, but are not a majority; start servers [1]", 1);
    }

    private static void awaitLog(Ensemble ensemble, int server, String text, int times) throws InterruptedException {
        Ensemble.await(
                "server " + server + " logs \"" + text + "\"",
                () -> ensemble.log(server).split(Pattern.quote(text), -1).length > times);
    }

    /**
     * Overrides the safeguard that keeps a ZooKeeper server without data from voting, by running the {@code touch}
     * command that the server suggests in its log.
     */
    private static void forceVote(Ensemble ensemble, int server) throws Exception {
        awaitLog(ensemble, server, "run: touch ", 1);
        Matcher command = Pattern.compile("run: (touch \\S+)").matcher(ensemble.log(server));
        assertThat(command.find()).isTrue();
        // The line can stem from a slow first start. The restarted server may not have recreated its directory yet.
        Path directory = Path.of(command.group(1).split(" ")[1]).getParent();
        Ensemble.await(directory + " exists", () -> Files.isDirectory(directory));
        assertThat(new ProcessBuilder(command.group(1).split(" ")).start().waitFor())
                .isZero();
    }

    private static void assertNotServing(Ensemble ensemble) throws InterruptedException {
        for (int i = 0; i < 6; i++) {
            assertThat(ensemble.status(2)).isNotEqualTo(ServerStatus.SERVING);
            assertThat(ensemble.status(3)).isNotEqualTo(ServerStatus.SERVING);
            TimeUnit.MILLISECONDS.sleep(500);
        }
    }

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void anEmptyServerWaitsForTheOneThatHasTheLastWrite(boolean withTlsAndSecret) throws Exception {
        try (Ensemble ensemble = ensemble(withTlsAndSecret)) {
            keepLastWriteOnlyOnServer1(ensemble);
            assertNotServing(ensemble);
            // Server 3 has created some files since its disk was wiped, but has not received any data. Check that after
            // a restart it still refuses to vote.
            ensemble.kill(3);
            ensemble.start(3);
            awaitLog(ensemble, 3, "has no data and does not vote", 2);
            assertNotServing(ensemble);
            ensemble.start(1);
            ensemble.awaitQuorum(1, 2, 3);
            for (int server = 1; server <= 3; server++) {
                assertThat(has(ensemble, "/it/of-1-and-3", server)).isTrue();
            }
            // Server 3 has now recovered its data and may vote again, so servers 2 and 3 must accept a write without
            // server 1.
            ensemble.kill(1);
            write(ensemble, "/it/after-all", 2, 3);
        }
    }

    @Test
    void theLoggedCommandLetsAnEmptyServerVoteAfterAPermanentLoss() throws Exception {
        try (Ensemble ensemble = ensemble(true)) {
            keepLastWriteOnlyOnServer1(ensemble);
            forceVote(ensemble, 3);
            ensemble.awaitServing(2, 3);
            assertThat(has(ensemble, "/it/of-all", 3)).isTrue();
            assertThat(has(ensemble, "/it/of-1-and-3", 3)).isFalse();
            assertThat(ensemble.workDirectory().resolve("peer3/vote-without-data"))
                    .doesNotExist();
        }
    }

    @Test
    void formingANewQuorumRequiresAllServersAndWorksAfterAFullWipe() throws Exception {
        try (Ensemble ensemble = ensemble(false)) {
            ensemble.start(2);
            ensemble.start(3);
            awaitLog(
                    ensemble,
                    2,
                    "has no data and is waiting for the other servers:"
                            + " start servers [1], or if they are running, check that all have the same secret",
                    1);
            assertNotServing(ensemble);
            ensemble.start(1);
            ensemble.awaitQuorum(1, 2, 3);
            write(ensemble, "/it/a", 1, 2);

            ensemble.killAll();
            for (int server = 1; server <= 3; server++) {
                ensemble.loseDisk(server);
            }
            ensemble.startAll();
            ensemble.awaitQuorum(1, 2, 3);
            assertThat(has(ensemble, "/it/a", 3)).isFalse();
        }
    }

    @Test
    void aServerWithOldDataFollowsTheQuorumThatFormedWithoutIt() throws Exception {
        try (Ensemble ensemble = ensemble(false)) {
            ensemble.startAll();
            ensemble.awaitQuorum(1, 2, 3);
            write(ensemble, "/it/old", 1);
            ensemble.killAll();
            ensemble.loseDisk(1);
            ensemble.loseDisk(2);
            ensemble.start(1);
            ensemble.start(2);
            forceVote(ensemble, 1);
            forceVote(ensemble, 2);
            ensemble.awaitServing(1, 2);
            write(ensemble, "/it/new", 1, 2);

            ensemble.start(3);
            ensemble.awaitQuorum(1, 2, 3);
            // Restart each server in turn and check that it has the new data and not the old, because any of them may
            // become the next leader.
            for (int server = 1; server <= 3; server++) {
                ensemble.kill(server);
                ensemble.start(server);
                ensemble.awaitQuorum(1, 2, 3);
                assertThat(has(ensemble, "/it/new", server)).isTrue();
                assertThat(has(ensemble, "/it/old", server)).isFalse();
            }
        }
    }

    /**
     * Simulates a torn write: zeroes the bytes of a key in a stopped server's transaction log, as if that sector had
     * not reached the disk.
     */
    private static void tearRecordOf(String key, Ensemble ensemble, int server) throws Exception {
        Path log = logWith(key, ensemble, server).orElseThrow();
        String torn = Files.readString(log, StandardCharsets.ISO_8859_1).replace(key, "\0".repeat(key.length()));
        Files.writeString(log, torn, StandardCharsets.ISO_8859_1);
    }

    @Test
    void aServerWithATornLogWaitsForAMajorityAndThenResynchronizes() throws Exception {
        try (Ensemble ensemble = new Ensemble(3, Optional.of(Ensemble.SECRET))) {
            ensemble.startAll();
            ensemble.awaitQuorum(1, 2, 3);
            ensemble.kill(2);
            write(ensemble, "/it/of-1-and-3", 1, 3);
            ensemble.killAll();
            tearRecordOf("/it/of-1-and-3", ensemble, 3);
            Path directory = ensemble.workDirectory().resolve("peer3");

            ensemble.start(2);
            ensemble.start(3);
            awaitLog(ensemble, 3, "CRC check failed), and the other servers have no majority without it", 2);
            assertNotServing(ensemble);
            assertThat(directory).isDirectoryNotContaining("glob:**/damaged-*");

            ensemble.start(1);
            ensemble.awaitQuorum(1, 2, 3);
            assertThat(has(ensemble, "/it/of-1-and-3", 3)).isTrue();
            assertThat(directory).isDirectoryRecursivelyContaining("glob:**/damaged-*/log.*");
            // Server 3 has replaced its damaged log with the leader's data and may vote again, so servers 2 and 3 must
            // accept a write without server 1.
            ensemble.kill(1);
            write(ensemble, "/it/after-all", 2, 3);
        }
    }

    @Test
    void ifTwoLogsAreTornTheCommandInTheLogRestoresTheQuorum() throws Exception {
        try (Ensemble ensemble = ensemble(false)) {
            ensemble.startAll();
            ensemble.awaitQuorum(1, 2, 3);
            writeToAll(ensemble, "/it/of-all");
            // With server 1 down, the write needs acknowledgments from servers 2 and 3, so it is certain to be in both
            // transaction logs.
            ensemble.kill(1);
            write(ensemble, "/it/of-2-and-3", 2, 3);
            ensemble.killAll();
            tearRecordOf("/it/of-2-and-3", ensemble, 2);
            tearRecordOf("/it/of-2-and-3", ensemble, 3);

            ensemble.startAll();
            forceVote(ensemble, 3);
            ensemble.awaitQuorum(1, 2, 3);
            assertThat(has(ensemble, "/it/of-all", 2)).isTrue();
            assertThat(has(ensemble, "/it/of-2-and-3", 2)).isFalse();
        }
    }

    /**
     * Simulates a server that was killed after writing its first snapshot but before recording the current epoch, and
     * whose accepted epoch is higher than the leader's. The server must still rejoin the quorum.
     */
    @Test
    void anEmptyServerRestartsAnInterruptedSynchronization() throws Exception {
        try (Ensemble ensemble = ensemble(false)) {
            ensemble.startAll();
            ensemble.awaitQuorum(1, 2, 3);
            write(ensemble, "/it/a", 1, 2);
            ensemble.kill(1);
            Path data = ensemble.workDirectory().resolve("peer1/version-2");
            List<Path> logs;
            try (Stream<Path> files = Files.list(data)) {
                logs = files.filter(file -> file.getFileName().toString().startsWith("log."))
                        .toList();
            }
            for (Path log : logs) {
                Files.delete(log);
            }
            Files.writeString(data.resolve("currentEpoch"), "0");
            Files.writeString(data.resolve("acceptedEpoch"), Integer.toString(Integer.MAX_VALUE - 1));
            ensemble.start(1);
            ensemble.awaitQuorum(1, 2, 3);
            assertThat(has(ensemble, "/it/a", 1)).isTrue();
        }
    }
}
