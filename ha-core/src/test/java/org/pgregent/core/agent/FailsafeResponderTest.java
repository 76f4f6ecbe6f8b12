package org.pgregent.core.agent;

import static org.assertj.core.api.Assertions.assertThat;

import java.lang.reflect.Proxy;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.pgregent.core.cluster.ClusterLayout;
import org.pgregent.core.model.ClientsView;
import org.pgregent.core.model.DynamicConfig;
import org.pgregent.core.model.FailsafeView;
import org.pgregent.core.model.GenerationView;
import org.pgregent.core.model.GuardView;
import org.pgregent.core.model.LeaseView;
import org.pgregent.core.model.Membership;
import org.pgregent.core.model.NodeName;
import org.pgregent.core.model.NodeView;
import org.pgregent.core.model.PeerAnswers;
import org.pgregent.core.model.PeerAnswers.PeerAnswer;
import org.pgregent.core.model.PostgresView;
import org.pgregent.core.model.Settings;
import org.pgregent.core.model.Tags;
import org.pgregent.core.port.Clock;
import org.pgregent.core.port.Failsafe;
import org.pgregent.dcs.spi.DcsSnapshot;
import org.pgregent.dcs.spi.Version;

class FailsafeResponderTest {

    private static final NodeName N1 = new NodeName("n1");
    private static final Duration TTL = Duration.ofSeconds(30);

    @ParameterizedTest
    @CsvSource({"http://old, true", "http://new, false"})
    void onlyTheAcceptedPrimaryItselfCanReportThatItIsDown(String answering, boolean released) {
        FailsafeResponder responder =
                new FailsafeResponder(stub(Failsafe.class, Map.of(N1, TTL)), stub(Clock.class, 0L));
        DcsSnapshot snapshot = new DcsSnapshot(new TreeMap<>(
                Map.of("/c/failsafe", json("n1", "http://old"), "/c/members/n1", json("api_url", answering))));
        NodeView n2 = new NodeView(
                new NodeName("n2"),
                Tags.NONE,
                NodeView.Bootstrap.NONE,
                PostgresView.of(PostgresView.DataDir.PRESENT, PostgresView.Process.STOPPED),
                LeaseView.NONE,
                GuardView.ABSENT,
                Optional.empty(),
                PeerAnswers.NONE,
                false,
                Optional.empty(),
                false,
                List.of(),
                Membership.NONE,
                FailsafeView.NONE,
                ClientsView.NONE,
                GenerationView.NONE);
        responder.updateState(
                new ClusterLayout("/c").parse(snapshot, 0), n2, Settings.from(new DynamicConfig(Map.of()), TTL), false);

        responder.releaseDemotedPrimaries(
                new PeerAnswers(Optional.of(TTL.toNanos() / 2), false, List.of(PeerAnswer.down(N1))));

        assertThat(responder.mayBecomePrimary()).isEqualTo(released);
    }

    private static DcsSnapshot.Entry json(String field, String value) {
        return new DcsSnapshot.Entry(
                new ClusterLayout("/c").renderObject(Map.of(field, value)), new Version("1"), Optional.empty());
    }

    private static <T> T stub(Class<T> port, Object answer) {
        return port.cast(Proxy.newProxyInstance(
                port.getClassLoader(), new Class<?>[] {port}, (proxy, method, arguments) -> answer));
    }
}
