package org.pgregent.rest;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.net.InetAddress;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.junit.jupiter.api.Test;
import org.pgregent.config.LogCapture;
import org.pgregent.config.RestConfig.AccessRules;
import org.pgregent.config.RestConfig.ClientCertificates;
import org.pgregent.core.cluster.ClusterLayout;
import org.pgregent.core.cluster.Json;
import org.pgregent.dcs.testkit.MemoryDcs;
import org.pgregent.dcs.testkit.MemoryDcsServer;
import org.pgregent.operations.dispatch.TestAgents;
import org.pgregent.rest.RestApi.Reply;

/** Tests the restart, reload and reinitialize endpoints against the real decision rules. */
class OperationsApiTest {

    private final FakeNodeOperations node = new FakeNodeOperations();

    private String request(String method, String path, Optional<String> body) throws IOException, InterruptedException {
        FakeClusterOperations operations = new FakeClusterOperations("01-three-nodes-store.json");
        ChangeApi api = new ChangeApi(
                new AccessControl(
                        operations::read,
                        new AccessRules(Optional.empty(), false, List.of(), false),
                        ClientCertificates.NONE),
                new HandoverApi(operations, Duration.ofSeconds(20)),
                new ConfigApi(
                        new MemoryDcs(new MemoryDcsServer(System::nanoTime)),
                        () -> Duration.ofSeconds(3),
                        new ClusterLayout(FakeClusterOperations.BASE),
                        Duration.ofSeconds(20),
                        () -> {},
                        TestAgents.unsavedEvents()),
                new OperationsApi(node),
                TestAgents.unsavedEvents());
        Reply reply = api.change(method, path, InetAddress.getLoopbackAddress(), Optional.empty(), () -> body);
        return reply.status() + " " + reply.body();
    }

    private String restart(String body) throws IOException, InterruptedException {
        return request("POST", "/restart", Optional.of(body));
    }

    @Test
    void responsesMatchPatronis() throws IOException, InterruptedException {
        List<?> replies = (List<?>) Json.object(Captured.text("replies-operations.json"))
                .orElseThrow()
                .get("replies");
        assertThat(replies).hasSize(11);
        for (Object each : replies) {
            Map<?, ?> reply = (Map<?, ?>) each;
            String[] request = reply.get("request").toString().split(" ", 3);
            Optional<String> body = request[2].startsWith("{") ? Optional.of(request[2]) : Optional.empty();
            assertThat(request(request[0], request[1], body))
                    .as(reply.get("request").toString())
                    .isEqualTo(reply.get("status") + " " + reply.get("body"));
        }
        assertThat(node.reloads).isEqualTo(1);
    }

    @Test
    void logsARequestOnOneLineWithoutSecrets() throws IOException, InterruptedException {
        try (LogCapture log = new LogCapture()) {
            request("POST", "/reinitialize", Optional.of("{\"force\": true, \"password\": \"s3cret\"}"));
            restart("{\"restart_pending\": \"no\\nINFO: promoted\"}");
            assertThat(log.lines().stream().filter(line -> line.startsWith("received ")))
                    .hasSize(2)
                    .noneMatch(line -> line.contains("s3cret") || line.contains("\n"))
                    .anyMatch(line -> line.contains("force=true"));
        }
    }

    @Test
    void restartsNow() throws IOException, InterruptedException {
        assertThat(request("POST", "/restart", Optional.empty())).isEqualTo("200 restarted successfully");
        assertThat(restart("{}")).isEqualTo("200 restarted successfully");
        assertThat(restart("{\"role\": \"primary\", \"postgres_version\": \"99.9\", \"timeout\": \"1min\"}"))
                .isEqualTo("200 restarted successfully");
        assertThat(restart("{\"restart_pending\": true}")).isEqualTo("503 restart conditions are not satisfied");
        assertThat(restart("{\"postgres_version\": \"9.5.2\"}")).isEqualTo("503 restart conditions are not satisfied");
        node.paused = true;
        assertThat(restart("{}")).isEqualTo("200 restarted successfully");
    }

    @Test
    void refusesInvalidRequests() throws IOException, InterruptedException {
        assertThat(restart("{\"schedule\": \"2037-01-01T00:00\"}"))
                .isEqualTo("400 Timezone information is mandatory for the scheduled restart");
        assertThat(restart("{\"schedule\": \"2001-01-01T00:00Z\"}"))
                .isEqualTo("422 Cannot schedule restart in the past");
        assertThat(restart("{\"postgres_version\": \"9.5\"}"))
                .isEqualTo("400 Invalid PostgreSQL version format: X.Y or X.Y.Z is accepted: 9.5");
        assertThat(restart("{\"postgres_version\": \"99999999999\"}"))
                .isEqualTo("400 Invalid PostgreSQL version: 99999999999");
        for (String timeout : List.of("0", "-1", "\"1e400000\"", "null")) {
            assertThat(restart("{\"timeout\": " + timeout + "}"))
                    .isEqualTo("400 Timeout should be a positive number of seconds");
        }
        assertThat(restart("[]")).startsWith("400 ");
        assertThat(restart("{")).startsWith("400 ");
        node.paused = true;
        assertThat(restart("{\"schedule\": \"2037-01-01T00:00:00Z\"}"))
                .isEqualTo("500 Can't schedule restart in the paused state");
    }

    @Test
    void onlyOneRestartCanBeScheduled() throws IOException, InterruptedException {
        String later = "{\"schedule\": \"2037-01-01T00:00:00Z\", \"role\": \"primary\"}";

        assertThat(restart(later)).isEqualTo("202 Restart scheduled");
        assertThat(restart(later)).isEqualTo("409 Another restart is already scheduled");
        assertThat(request("DELETE", "/restart", Optional.empty())).isEqualTo("200 scheduled restart deleted");
    }

    @Test
    void timesOutIfTheAgentDoesNotRespond() throws IOException, InterruptedException {
        node.unresponsive = true;

        assertThat(restart("{}")).startsWith("503 the agent has not answered yet");
    }
}
