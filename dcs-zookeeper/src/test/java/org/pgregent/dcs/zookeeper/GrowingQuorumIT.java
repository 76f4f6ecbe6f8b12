package org.pgregent.dcs.zookeeper;

import static org.assertj.core.api.Assertions.assertThat;

import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.Arrays;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.pgregent.dcs.spi.Dcs;
import org.pgregent.dcs.spi.DcsException;
import org.pgregent.dcs.spi.Expect;

/**
 * Follows the procedure for adding and removing servers ({@code docs/quorum.md}), and tries wrong steps, which must do no harm.
 */
@Tag("long")
@Timeout(value = 420, threadMode = Timeout.ThreadMode.SEPARATE_THREAD)
class GrowingQuorumIT {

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

    /** Adds the last of these servers as {@code docs/quorum.md} says: first the list on a present server, then the new server. */
    private static void add(Ensemble ensemble, long version, Integer... ids) throws Exception {
        int added = ensemble.another();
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

                // Server 4 is down when it is removed, server 3 is not.
                ensemble.configure(1, 4, 1, 2, 3, 5);
                restart(ensemble, 1);
                ensemble.awaitQuorum(1, 2, 3, 5);
                for (int id : new int[] {1, 2, 5}) {
                    ensemble.configure(id, 5, 1, 2, 5);
                    restart(ensemble, id);
                }
                ensemble.awaitQuorum(1, 2, 5);
                Ensemble.await("server 3 knows that it was removed", () -> ensemble.log(3)
                        .contains("was removed from the quorum"));
                Ensemble.await("server 3 has ended", () -> ensemble.status(3) == ServerStatus.SILENT);

                ensemble.killAll();
                ensemble.startAll();
                ensemble.awaitQuorum(1, 2, 5);
                awaitWritten(dcs, "/it/after-all", "!");
                assertThat(keys(dcs))
                        .contains(
                                "/it/of-three", "/it/of-four", "/it/of-five", "/it/of-three-of-five", "/it/after-all");
                staysOut(ensemble, 3, "does not start");
                // Server 4 does not know yet that it was removed.
                // The others may let it connect, so that it learns that.
                staysOut(ensemble, 4, "does not start|was removed from the quorum");
                ensemble.awaitQuorum(1, 2, 5);
            }
        }
    }

    private static void staysOut(Ensemble ensemble, int removed, String said) throws Exception {
        try {
            Ensemble.await("server " + removed + " stays out", () -> ensemble.log(removed)
                    .matches("(?s).*(" + said + ").*"));
            Ensemble.await("server " + removed + " has ended", () -> ensemble.status(removed) == ServerStatus.SILENT);
        } catch (AssertionError e) {
            throw new AssertionError(e.getMessage() + "; its log:\n" + ensemble.log(removed), e);
        }
    }

    /** New servers with empty folders must never form a second quorum beside the existing one. */
    @Test
    void newServersNeverFoundAQuorumOfTheirOwn() throws Exception {
        try (Ensemble ensemble = new Ensemble(1, Optional.empty())) {
            ensemble.startAll();
            ensemble.awaitQuorum(1);
            try (Dcs dcs = ensemble.connect("n1", TTL, 1)) {
                awaitWritten(dcs, "/it/a", "1");
                ensemble.another();
                ensemble.another();
                // Both new servers start at once, with a list in which they are a majority, while the old server is
                // down.
                ensemble.kill(1);
                for (int id = 2; id <= 3; id++) {
                    ensemble.configure(id, 2, 1, 2, 3);
                    ensemble.start(id);
                }
                for (int id = 2; id <= 3; id++) {
                    int waiting = id;
                    Ensemble.await("server " + id + " waits", () -> ensemble.log(waiting)
                            .contains("there is a quorum already"));
                }
                TimeUnit.SECONDS.sleep(2);
                assertThat(ensemble.status(2)).isNotEqualTo(ServerStatus.SERVING);
                assertThat(ensemble.status(3)).isNotEqualTo(ServerStatus.SERVING);
                // The old server is up again. Its own configuration has to want them first.
                ensemble.start(1);
                ensemble.awaitQuorum(1);
                for (int id = 2; id <= 3; id++) {
                    int waiting = id;
                    Ensemble.await("server " + id + " is told why", () -> ensemble.log(waiting)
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

                // Server 1 was the first and alone. It loses its disk, has an old list, and does not reach the others.
                ensemble.killAll();
                ensemble.loseDisk(1);
                ensemble.start(1);
                Ensemble.await("server 1 waits", () -> ensemble.log(1).contains("there is a quorum already"));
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
     * A configuration that was not updated, an old one that is restored, and two that contradict each other must not change the
     * quorum.
     */
    @Test
    void anOldOrContradictingListChangesNothing() throws Exception {
        try (Ensemble ensemble = new Ensemble(3, Optional.of(Ensemble.SECRET))) {
            ensemble.startAll();
            ensemble.awaitQuorum(1, 2, 3);
            add(ensemble, 2, 1, 2, 3, 4);
            ensemble.configure(1, 1, 1, 2, 3);
            restart(ensemble, 1);
            Ensemble.await("the old list is noticed", () -> ensemble.log(1).contains("is older than the quorum's"));
            ensemble.configure(2, 2, 1, 2, 3);
            restart(ensemble, 2);
            Ensemble.await("the contradiction is noticed", () -> ensemble.log(2).contains("raise servers_version"));
            ensemble.configure(3, 9, 3);
            restart(ensemble, 3);
            Ensemble.await("the leap is noticed", () -> ensemble.log(3).contains("change one at a time"));
            ensemble.awaitQuorum(1, 2, 3, 4);
        }
    }

    @Test
    void aServerThatLostItsDiskComesBackAsItself() throws Exception {
        try (Ensemble ensemble = new Ensemble(3, Optional.of(Ensemble.SECRET))) {
            ensemble.startAll();
            ensemble.awaitQuorum(1, 2, 3);
            try (Dcs dcs = ensemble.connect("n1", TTL, 1, 2)) {
                awaitWritten(dcs, "/it/a", "1");
                // Server 1 first: it usually follows, so the others go on without an election,
                // and the votes of the first start are the last that they sent.
                for (int lost : new int[] {1, 3}) {
                    ensemble.kill(lost);
                    ensemble.loseDisk(lost);
                    ensemble.start(lost);
                    ensemble.awaitQuorum(1, 2, 3);
                }
                ensemble.kill(2);
                try (Dcs last = ensemble.connect("n2", TTL, 3)) {
                    Ensemble.await("the data is there again", () -> keys(last).contains("/it/a"));
                }
            }
        }
    }
}
