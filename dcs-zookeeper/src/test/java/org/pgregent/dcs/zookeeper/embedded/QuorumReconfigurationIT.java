package org.pgregent.dcs.zookeeper.embedded;

import static org.assertj.core.api.Assertions.assertThat;

import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.Arrays;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.pgregent.dcs.spi.Dcs;
import org.pgregent.dcs.spi.DcsException;
import org.pgregent.dcs.spi.Expect;
import org.pgregent.dcs.zookeeper.ServerStatus;

/**
 * Tests the procedure for adding and removing embedded ZooKeeper servers ({@code docs/quorum.md}), and that operator
 * mistakes do no harm.
 */
@Timeout(value = 420, threadMode = Timeout.ThreadMode.SEPARATE_THREAD)
class QuorumReconfigurationIT {

    private static final Duration TTL = Duration.ofSeconds(10);
    private static final Duration CALL = Duration.ofSeconds(5);

    private static void awaitWritten(Dcs dcs, String key, String value) throws InterruptedException {
        Ensemble.await("a write of " + key, () -> dcs.put(
                        key, value.getBytes(StandardCharsets.UTF_8), Expect.anything(), Optional.empty(), CALL)
                .written());
    }

    private static Set<String> keys(Dcs dcs) throws DcsException {
        return dcs.readAll("/it", Duration.ofSeconds(20)).entries().keySet();
    }

    private static void restart(Ensemble ensemble, int id) throws Exception {
        ensemble.kill(id);
        ensemble.start(id);
        ensemble.awaitServing(id);
    }

    /**
     * Adds the last server in {@code ids} as {@code docs/quorum.md} describes: updates the server list on an existing
     * server, then starts the new server.
     */
    private static void add(Ensemble ensemble, long version, Integer... ids) throws Exception {
        int added = ensemble.reserveServer();
        assertThat(added).isEqualTo(ids[ids.length - 1]);
        int[] list = Arrays.stream(ids).mapToInt(Integer::intValue).toArray();
        ensemble.configure(1, version, list);
        restart(ensemble, 1);
        ensemble.configure(added, version, list);
        ensemble.start(added);
        ensemble.awaitQuorum(ids);
    }

    @Test
    void growsToFiveAndShrinksToThreeAndKeepsItsDataAndItsList() throws Exception {
        try (Ensemble ensemble = new Ensemble(3, Optional.of(Ensemble.SECRET))) {
            ensemble.startAll();
            ensemble.awaitQuorum(1, 2, 3);
            try (Dcs dcs = ensemble.connect("n1", TTL, 1, 2)) {
                awaitWritten(dcs, "/it/of-three", "3");

                add(ensemble, 2, 1, 2, 3, 4);
                awaitWritten(dcs, "/it/of-four", "4");
                add(ensemble, 3, 1, 2, 3, 4, 5);
                for (int id = 2; id <= 4; id++) {
                    ensemble.configure(id, 3, 1, 2, 3, 4, 5);
                    restart(ensemble, id);
                }
                ensemble.awaitQuorum(1, 2, 3, 4, 5);
                awaitWritten(dcs, "/it/of-five", "5");

                // Five servers tolerate two failures.
                ensemble.kill(1);
                ensemble.kill(4);
                try (Dcs rest = ensemble.connect("n2", TTL, 2, 3, 5)) {
                    awaitWritten(rest, "/it/of-three-of-five", "3/5");
                }
                ensemble.start(1);
                ensemble.awaitServing(1);

                // Remove server 4 while it is down, then server 3 while it is running.
                ensemble.configure(1, 4, 1, 2, 3, 5);
                restart(ensemble, 1);
                ensemble.awaitQuorum(1, 2, 3, 5);
                for (int id : new int[] {1, 2, 5}) {
                    ensemble.configure(id, 5, 1, 2, 5);
                    restart(ensemble, id);
                }
                ensemble.awaitQuorum(1, 2, 5);
                Ensemble.await(
                        "server 3 logs its removal", () -> ensemble.log(3).contains("was removed from the quorum"));
                Ensemble.await("server 3 has stopped", () -> ensemble.status(3) == ServerStatus.SILENT);

                ensemble.killAll();
                ensemble.startAll();
                ensemble.awaitQuorum(1, 2, 5);
                awaitWritten(dcs, "/it/after-all", "!");
                assertThat(keys(dcs))
                        .contains(
                                "/it/of-three", "/it/of-four", "/it/of-five", "/it/of-three-of-five", "/it/after-all");
                assertDoesNotRejoin(ensemble, 3, "does not start");
                // Server 4 was down when it was removed from the quorum, so it may start and only then learn of its
                // removal from the other servers. Either log message is therefore accepted.
                assertDoesNotRejoin(ensemble, 4, "does not start|was removed from the quorum");
                ensemble.awaitQuorum(1, 2, 5);
            }
        }
    }

    private static void assertDoesNotRejoin(Ensemble ensemble, int removed, String logPattern) throws Exception {
        try {
            Ensemble.await("server " + removed + " does not rejoin", () -> ensemble.log(removed)
                    .matches("(?s).*(" + logPattern + ").*"));
            Ensemble.await("server " + removed + " has stopped", () -> ensemble.status(removed) == ServerStatus.SILENT);
        } catch (AssertionError e) {
            throw new AssertionError(e.getMessage() + "; its log:\n" + ensemble.log(removed), e);
        }
    }

    /** New servers without data must never form a second quorum, separate from the existing one. */
    @Test
    void newServersNeverFormASeparateQuorum() throws Exception {
        try (Ensemble ensemble = new Ensemble(1, Optional.empty())) {
            ensemble.startAll();
            ensemble.awaitQuorum(1);
            try (Dcs dcs = ensemble.connect("n1", TTL, 1)) {
                awaitWritten(dcs, "/it/a", "1");
                ensemble.reserveServer();
                ensemble.reserveServer();
                // Start the new servers 2 and 3 while server 1, which has the data, is down. They are a majority of
                // their configured list of three servers, but must wait instead of forming a quorum.
                ensemble.kill(1);
                for (int id = 2; id <= 3; id++) {
                    ensemble.configure(id, 2, 1, 2, 3);
                    ensemble.start(id);
                }
                for (int id = 2; id <= 3; id++) {
                    int waiting = id;
                    Ensemble.await("server " + id + " waits", () -> ensemble.log(waiting)
                            .contains("waits for the existing quorum"));
                }
                TimeUnit.SECONDS.sleep(2);
                assertThat(ensemble.status(2)).isNotEqualTo(ServerStatus.SERVING);
                assertThat(ensemble.status(3)).isNotEqualTo(ServerStatus.SERVING);
                // Restart the original server. It does not admit the new servers until its own configuration lists
                // them.
                ensemble.start(1);
                ensemble.awaitQuorum(1);
                for (int id = 2; id <= 3; id++) {
                    int waiting = id;
                    Ensemble.await("server " + id + " logs why it cannot join", () -> ensemble.log(waiting)
                            .contains("on a node that is in the quorum"));
                }
                ensemble.awaitQuorum(1);
                ensemble.kill(2);
                ensemble.kill(3);
                ensemble.configure(1, 2, 1, 2);
                restart(ensemble, 1);
                ensemble.configure(2, 2, 1, 2);
                ensemble.start(2);
                ensemble.awaitQuorum(1, 2);
                ensemble.configure(2, 3, 1, 2, 3);
                restart(ensemble, 2);
                ensemble.configure(3, 3, 1, 2, 3);
                ensemble.start(3);
                ensemble.awaitQuorum(1, 2, 3);
                assertThat(keys(dcs)).contains("/it/a");

                // Server 1, originally the only server, loses its disk and restarts with an outdated server list while
                // the others are down. It must wait for them instead of starting a new, empty quorum.
                ensemble.killAll();
                ensemble.loseDisk(1);
                ensemble.start(1);
                Ensemble.await("server 1 waits", () -> ensemble.log(1).contains("waits for the existing quorum"));
                TimeUnit.SECONDS.sleep(2);
                assertThat(ensemble.status(1)).isNotEqualTo(ServerStatus.SERVING);
                ensemble.start(2);
                ensemble.start(3);
                ensemble.awaitQuorum(1, 2, 3);
                assertThat(keys(dcs)).contains("/it/a");
            }
        }
    }

    /**
     * Server lists that are outdated, restored from an older version or in conflict with each other must not change the
     * quorum membership.
     */
    @Test
    void anOutdatedOrConflictingServerListChangesNothing() throws Exception {
        try (Ensemble ensemble = new Ensemble(3, Optional.of(Ensemble.SECRET))) {
            ensemble.startAll();
            ensemble.awaitQuorum(1, 2, 3);
            add(ensemble, 2, 1, 2, 3, 4);
            ensemble.configure(1, 1, 1, 2, 3);
            restart(ensemble, 1);
            Ensemble.await(
                    "the outdated server list is logged", () -> ensemble.log(1).contains("is older than the quorum's"));
            ensemble.configure(2, 2, 1, 2, 3);
            restart(ensemble, 2);
            Ensemble.await("the conflicting server list is logged", () -> ensemble.log(2)
                    .contains("raise servers_version"));
            ensemble.configure(3, 9, 3);
            restart(ensemble, 3);
            Ensemble.await("the change of several servers at once is rejected", () -> ensemble.log(3)
                    .contains("change one at a time"));
            ensemble.awaitQuorum(1, 2, 3, 4);
        }
    }

    @Test
    void aServerThatLostItsDiskRejoinsWithTheSameId() throws Exception {
        try (Ensemble ensemble = new Ensemble(3, Optional.of(Ensemble.SECRET))) {
            ensemble.startAll();
            ensemble.awaitQuorum(1, 2, 3);
            try (Dcs dcs = ensemble.connect("n1", TTL, 1, 2)) {
                awaitWritten(dcs, "/it/a", "1");
                // Wipe server 1, then server 3; each must rejoin. Server 1 goes first because it is usually a follower:
                // killing it causes no election, so the test covers rejoining an ensemble that still has its very first
                // leader.
                for (int lost : new int[] {1, 3}) {
                    ensemble.kill(lost);
                    ensemble.loseDisk(lost);
                    ensemble.start(lost);
                    ensemble.awaitQuorum(1, 2, 3);
                }
                ensemble.kill(2);
                try (Dcs last = ensemble.connect("n2", TTL, 3)) {
                    Ensemble.await(
                            "the data is resynchronized", () -> keys(last).contains("/it/a"));
                }
            }
        }
    }
}
