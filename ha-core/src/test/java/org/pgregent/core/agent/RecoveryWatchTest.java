package org.pgregent.core.agent;

import static org.assertj.core.api.Assertions.assertThat;

import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import java.util.function.Consumer;
import org.junit.jupiter.api.Test;
import org.pgregent.core.cluster.RecoveryProof;
import org.pgregent.core.model.ClusterView;
import org.pgregent.core.model.DynamicConfig;
import org.pgregent.core.model.Evidence;
import org.pgregent.core.model.NodeName;
import org.pgregent.core.model.QuorumRecovery;
import org.pgregent.core.model.RecoveryNotice;
import org.pgregent.core.model.RecoveryReport;
import org.pgregent.core.model.RecoveryReport.State;
import org.pgregent.core.model.RecoveryView.Returned;
import org.pgregent.core.model.Settings;
import org.pgregent.core.model.SystemId;
import org.pgregent.core.model.Tags;
import org.pgregent.core.model.Timeline;
import org.pgregent.core.port.Clock;
import org.pgregent.core.port.Recoveries;

class RecoveryWatchTest {
    private static final String SECRET = "current";
    private static final String URL = "https://n2:8008/patroni";
    private static final int REMOVED_SERVER = 3;
    private static final NodeName N1 = new NodeName("n1");
    private static final NodeName N2 = new NodeName("n2");
    private static final Settings SETTINGS = Settings.from(new DynamicConfig(Map.of()), Duration.ZERO);
    private static final ClusterView REACHABLE = new ClusterView(
            true,
            0,
            Optional.empty(),
            Optional.empty(),
            Optional.empty(),
            Optional.empty(),
            List.of(),
            Optional.empty(),
            Optional.empty(),
            Optional.empty(),
            Optional.empty(),
            Optional.empty(),
            Optional.empty(),
            Optional.empty(),
            Evidence.NONE,
            false);

    private final FakePorts ports = new FakePorts();

    @Test
    void aServerOfTheQuorumRemovesThisNode() {
        RecoveryWatch watch = start(REACHABLE);
        answer(0, State.ACTIVE, notice(SECRET, 2));

        assertThat(watch.view().removedBy()).contains(notice(SECRET, 2));
        assertThat(ports.removal).isPresent();
    }

    @Test
    void aServerThatHasLeftTheQuorumDoesNot() {
        RecoveryWatch watch = start(REACHABLE);
        answer(0, State.ACTIVE, notice(SECRET, REMOVED_SERVER));

        assertThat(watch.view().removedBy()).isEmpty();
        assertThat(ports.removal).isEmpty();
    }

    @Test
    void anInterruptedRecoveryIsNotPublished() {
        ports.history = List.of(recovery("former"), recovery(SECRET));

        assertThat(start(REACHABLE).report().notices())
                .containsExactly(recovery("former").notice());
    }

    @Test
    void aReturnedMachineWithAnOlderAgentIsNamed() {
        ports.history = List.of(recovery("former"));
        RecoveryWatch watch = start(REACHABLE);
        answer(0, State.UNSUPPORTED);

        assertThat(watch.view().returned()).isEqualTo(Map.of(N2, Returned.CANNOT_STOP));
    }

    @Test
    void theCheckBeginsOnceTheDcsIsReachable() {
        RecoveryWatch watch = start(ClusterView.UNKNOWN);
        failQuery(0);
        poll(watch, REACHABLE);
        assertThat(watch.view().checked()).isFalse();

        failQuery(1);
        assertThat(watch.view().checked()).isTrue();
    }

    @Test
    void anEarlierQueryNeitherDelaysNorEndsTheCheck() {
        RecoveryWatch watch = start(ClusterView.UNKNOWN);
        poll(watch, REACHABLE);
        assertThat(ports.queries).hasSize(2);

        failQuery(0);
        assertThat(watch.view().checked()).isFalse();
    }

    @Test
    void aLaterOutageOfTheDcsDoesNotDelayAFailover() {
        RecoveryWatch watch = start(REACHABLE);
        failQuery(0);
        poll(watch, ClusterView.UNKNOWN);
        poll(watch, REACHABLE);

        assertThat(watch.view().checked()).isTrue();
    }

    private RecoveryWatch start(ClusterView cluster) {
        LocalNode local = new LocalNode(
                "main",
                N1,
                "/service/main",
                "postgres://n1",
                Optional.empty(),
                "https://n1:8008/patroni",
                Tags.NONE,
                Optional.empty(),
                Optional.empty(),
                Duration.ZERO,
                Map.of());
        RecoveryWatch watch = new RecoveryWatch(local, Optional.of(ports), ports, () -> {});
        poll(watch, cluster);
        return watch;
    }

    private static void poll(RecoveryWatch watch, ClusterView cluster) {
        watch.poll(Map.of("n2", URL), cluster, SETTINGS);
    }

    private void answer(int query, State state, RecoveryNotice... notices) {
        ports.queries.get(query).accept(Optional.of(new RecoveryReport("main", N2, state, List.of(notices))));
    }

    private void failQuery(int query) {
        ports.queries.get(query).accept(Optional.empty());
    }

    private static RecoveryNotice notice(String secret, int serverId) {
        return RecoveryProof.sign(secret, new NodeName("n" + serverId), serverId, Instant.EPOCH);
    }

    private static QuorumRecovery recovery(String secret) {
        return new QuorumRecovery(
                notice(secret, 1),
                new TreeMap<>(Map.of(N2, URL)),
                new SystemId("7710461402056691073"),
                new Timeline(1));
    }

    private static final class FakePorts implements Recoveries, Clock {
        final List<Consumer<Optional<RecoveryReport>>> queries = new ArrayList<>();
        List<QuorumRecovery> history = List.of();
        Optional<RecoveryNotice> removal = Optional.empty();

        @Override
        public List<QuorumRecovery> history() {
            return history;
        }

        @Override
        public boolean replacesOwnQuorum(RecoveryNotice notice) {
            return RecoveryProof.isSignedWith(SECRET, notice);
        }

        @Override
        public boolean hasLeftQuorum(int serverId) {
            return serverId == REMOVED_SERVER;
        }

        @Override
        public Optional<RecoveryNotice> savedRemoval() {
            return removal;
        }

        @Override
        public void saveRemoval(RecoveryNotice notice) {
            removal = Optional.of(notice);
        }

        @Override
        public void query(String apiUrl, Duration timeout, Consumer<Optional<RecoveryReport>> done) {
            queries.add(done);
        }

        @Override
        public long monotonicNanos() {
            return 0;
        }

        @Override
        public Instant wall() {
            return Instant.EPOCH;
        }
    }
}
