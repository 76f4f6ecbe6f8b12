package org.pgregent.operations.events;

import static org.assertj.core.api.Assertions.assertThat;

import com.sun.net.httpserver.HttpServer;
import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.URI;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Collections;
import java.util.Iterator;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CopyOnWriteArrayList;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import org.pgregent.admin.model.Event;
import org.pgregent.admin.model.HealthCode;
import org.pgregent.admin.model.HealthReport;
import org.pgregent.admin.protocol.PeerEndpoints.EventCursor;
import org.pgregent.admin.protocol.PeerEndpoints.EventPage;
import org.pgregent.core.model.ClusterView;
import org.pgregent.core.model.DynamicConfig;
import org.pgregent.core.model.NodeName;
import org.pgregent.core.model.Versioned;
import org.pgregent.host.StateEntry;
import org.pgregent.operations.health.Finding;

@Timeout(120)
class EventsTest {
    @TempDir
    Path directory;

    private EventLog log;
    private EventRecorder recorder;

    @BeforeEach
    void open() {
        log = new EventLog(directory);
        recorder = new EventRecorder(new NodeName("n2"), log);
    }

    @Test
    void theStoredFormatStaysTheSame() throws IOException {
        String golden = Files.readString(Path.of("src/test/resources/golden/events-1.json"));
        assertThat(EventLog.FORMAT.text(EventLog.FORMAT.parse(golden))).isEqualTo(golden);
    }

    @Test
    void aFloodOfOneCategoryIsBoundedAndDisplacesNoOther() throws IOException {
        recorder.access("log", Optional.of("ann"));
        recorder.access("log", Optional.of("ann"));
        for (int count = 0; count < 250; count++) {
            recorder.leaderChange("x ".repeat(1000), Collections.nCopies(100, "y ".repeat(1000)), Optional.empty());
        }
        log.save();
        assertThat(new EventLog(directory).list()).isEqualTo(log.list()).hasSize(EventLog.KEPT_OF_EACH_CATEGORY + 1);
        assertThat(Files.size(StateEntry.EVENTS.in(directory))).isLessThan(600_000);
    }

    @Test
    void aChangeThatSeveralMembersSeeIsOneEventWithItsFirstCaller() {
        DynamicConfig before = new DynamicConfig(Map.of("ttl", 9));
        Versioned<DynamicConfig> after = new Versioned<>(new DynamicConfig(Map.of("ttl", 20)), "7");
        EventLog other = new EventLog(directory);
        recorder.configChange(before, after, Optional.empty());
        new EventRecorder(new NodeName("n1"), other).configChange(before, after, Optional.of("ann"));
        EventPage page = other.after(new EventCursor("", 0));
        page.events().forEach(log::merge);
        recorder.attribute(after, Optional.of("bob"));
        assertThat(log.list())
                .flatMap(Event::lines)
                .containsExactly("The configuration was changed. Caller: ann.", "ttl: 9 -> 20");
        assertThat(other.after(page.next()).events()).isEmpty();
    }

    @Test
    void withoutADcsALastingChangeOfHealthIsRecordedOnce() {
        Iterator<HealthCode> found = List.of(
                        HealthCode.QUORUM_LOST,
                        HealthCode.QUORUM_LOST,
                        HealthCode.QUORUM_FORMING,
                        HealthCode.QUORUM_LOST,
                        HealthCode.QUORUM_LOST)
                .iterator();
        HealthChanges changes = new HealthChanges(
                new NodeName("n2"),
                () -> HealthReport.of(
                        HealthReport.State.DOWN,
                        new Finding(found.next(), true, "p", "r").published(),
                        "f",
                        Optional.empty()),
                log,
                recorder,
                event -> {});
        while (found.hasNext()) {
            changes.check(ClusterView.UNKNOWN);
        }
        assertThat(log.list())
                .flatMap(event -> event.health().orElseThrow().problems())
                .containsExactly("quorum_lost");
    }

    @Test
    void aRejectedMessageIsRepeatedAndTheUrlStaysSecret() throws Exception {
        List<String> received = new CopyOnWriteArrayList<>();
        HttpServer server = HttpServer.create(new InetSocketAddress(InetAddress.getLoopbackAddress(), 0), 0);
        server.createContext("/secret", exchange -> {
            received.add(new String(exchange.getRequestBody().readAllBytes(), StandardCharsets.UTF_8));
            exchange.sendResponseHeaders(received.size() == 1 ? 503 : 204, -1);
            exchange.close();
        });
        server.start();
        try {
            Webhook webhook = new Webhook("main", log);
            webhook.use(Optional.of(
                    URI.create("http://127.0.0.1:" + server.getAddress().getPort() + "/secret")));
            log.onOwnEvent(webhook::offer);
            recorder.access("log", Optional.empty());
            recorder.leaderChange("Promoted.", List.of(), Optional.empty());
            webhook.deliver();
            assertThat(webhook.failure()).contains("the webhook has answered with status 503");
            webhook.deliver();
            webhook.deliver();
            assertThat(webhook.failure()).isEmpty();
            assertThat(received).hasSize(2).allMatch(body -> body.startsWith("{\"text\":\"main: Promoted.\""));
        } finally {
            server.stop(0);
        }
    }

    @ParameterizedTest
    @ValueSource(
            strings = {
                "LOG:  statement: SELECT 'LOG:  checkpoint private'",
                "LOG:  duration: 1 ms  statement: private",
                "STATEMENT:  private",
                "ERROR:  invalid record private",
                "DETAIL:  Failed process was running: private",
                "WARNING:  private",
                "LOG:  received order private",
                "private LOG:  database system is ready"
            })
    void noTextOfAClientLeavesTheServerLog(String line) {
        assertThat(Redaction.ofServerLine("2027-01-01 10:00:00.123 UTC [7] " + line)
                        .orElse(""))
                .doesNotContain("private");
        assertThat(Redaction.ofServerLine("\tLOG:  checkpoint " + line)).isEmpty();
    }

    @Test
    void theServersOwnMessagesAreKept() {
        assertThat(Redaction.ofServerLog(List.of(
                        "LOG:  redo done",
                        "WARNING:  could not create private",
                        "\tmore",
                        "CONTEXT:  PL/pgSQL function f()")))
                .containsExactly("LOG: redo done");
        assertThat(Redaction.ofMessage("Removing unexpected parameter=archive_comand value=curl -u a:private"))
                .doesNotContain("private");
        assertThat(Redaction.ofServerLine("2027-01-01 10:00:00.123 UTC [7] LOG:  selected new timeline ID: 2"))
                .contains("2027-01-01 10:00:00.123 UTC LOG: selected new timeline ID: 2");
        assertThat(Redaction.ofMessage("The start failed: ERROR:  at or near private\nLINE 1: private"))
                .isEqualTo("The start failed: ERROR: (omitted)");
    }
}
