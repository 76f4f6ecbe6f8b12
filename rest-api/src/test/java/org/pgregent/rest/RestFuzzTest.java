package org.pgregent.rest;

import static org.assertj.core.api.Assertions.assertThat;

import ch.qos.logback.classic.Level;
import ch.qos.logback.classic.Logger;
import java.io.IOException;
import java.net.InetAddress;
import java.net.Socket;
import java.nio.charset.StandardCharsets;
import java.util.List;
import java.util.Optional;
import java.util.Random;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.slf4j.LoggerFactory;

/** Fuzzes the REST API with 10,000 invalid requests from a client that is authorized to make changes. */
@Timeout(600)
class RestFuzzTest {

    private static final int INPUTS = 10_000;
    private static final long SEED = 4;

    private static final List<String> METHODS = List.of(
            "GET", "GET", "GET", "HEAD", "OPTIONS", "POST", "POST", "POST", "PUT", "PATCH", "DELETE", "BREW", "get");

    private static final List<String> PATHS = List.of(
            "/",
            "/primary",
            "/replica",
            "/leader",
            "/read-only",
            "/sync",
            "/health",
            "/liveness",
            "/readiness",
            "/patroni",
            "/cluster",
            "/history",
            "/config",
            "/metrics",
            "/failsafe",
            "/regent/explain",
            "/regent/decisions",
            "/regent/",
            "/switchover",
            "/failover",
            "/citus",
            "/mpp",
            "/sigterm",
            "/restart",
            "/reinitialize",
            "/nonsense");

    private static final List<String> PIECES = List.of(
            "{",
            "}",
            "[",
            "]",
            "\"",
            ":",
            ",",
            "null",
            "true",
            "-1",
            "1e999",
            "0",
            "\\u0000",
            "\\ud800",
            "é",
            "\u0000",
            "leader",
            "candidate",
            "scheduled_at",
            "\"leader\":\"n0\"",
            "\"candidate\":\"n0\"",
            "\"candidate\":{}",
            "\"scheduled_at\":\"2037-13-45T99:99\"",
            "n1",
            "%",
            "%2",
            "%00",
            "%ff",
            "/",
            "//",
            "..",
            "?",
            "&",
            "=",
            "lag=",
            "lag=1e9999MB",
            "tag_a=b",
            "mode=write",
            "replication_state=",
            ";",
            "#",
            "+",
            " ",
            "\t",
            "99999999999999999999",
            "x".repeat(300));

    private final Random random = new Random(SEED);

    private <T> T any(List<T> of) {
        return of.get(random.nextInt(of.size()));
    }

    private String pieces(int most) {
        StringBuilder text = new StringBuilder();
        for (int i = random.nextInt(most + 1); i > 0; i--) {
            text.append(any(PIECES));
        }
        return text.toString();
    }

    /**
     * Returns a random request body. It is never a JSON object with a known key, because that request could be valid.
     */
    private String body() {
        return switch (random.nextInt(5)) {
            case 0 -> "";
            case 1 -> "[".repeat(random.nextInt(30_000));
            case 2 -> "{\"leader\":\"n0\"," + pieces(6);
            case 3 -> "{\"" + pieces(3).replaceAll("[\"\\\\\\p{Cntrl}]", "") + "\":" + pieces(4);
            default -> pieces(12);
        };
    }

    private String request() {
        String target = any(PATHS) + (random.nextInt(3) == 0 ? pieces(4).replaceAll("[ \t\u0000#]", "") : "");
        String query = random.nextInt(3) == 0 ? "?" + pieces(6).replaceAll("[ \t\u0000#]", "") : "";
        String method = any(METHODS);
        // /config accepts any JSON object, so prepend "[" to make the body invalid.
        String body = target.startsWith("/config") ? "[" + body() : body();
        byte[] bytes = body.getBytes(StandardCharsets.UTF_8);
        StringBuilder request = new StringBuilder();
        request.append(method).append(' ').append(target).append(query);
        request.append(random.nextInt(20) == 0 ? " HTTP/9.9" : " HTTP/1.1").append("\r\nConnection: close\r\n");
        request.append(random.nextInt(20) == 0 ? "" : "Host: x\r\n");
        if (random.nextInt(3) == 0) {
            String value = pieces(4).replaceAll("\\p{Cntrl}", "");
            request.append(any(
                            List.of("Authorization", "Content-Type", "Expect", "Transfer-Encoding", "X-Y", "Cookie")))
                    .append(": ")
                    .append(value)
                    .append("\r\n");
        }
        if (random.nextInt(10) > 0) {
            int lengthError = random.nextInt(20) == 0 ? random.nextInt(9) - 4 : 0;
            request.append("Content-Length: ")
                    .append(bytes.length + lengthError)
                    .append("\r\n");
        }
        return request.append("\r\n")
                .append(new String(bytes, StandardCharsets.ISO_8859_1))
                .toString();
    }

    private static String send(int port, String request) throws IOException {
        try (Socket socket = new Socket(InetAddress.getLoopbackAddress(), port)) {
            try {
                socket.getOutputStream().write(request.getBytes(StandardCharsets.ISO_8859_1));
                socket.shutdownOutput();
                return new String(socket.getInputStream().readAllBytes(), StandardCharsets.UTF_8);
            } catch (IOException closed) {
                // The server closed the connection before it had read the whole request.
                return "";
            }
        }
    }

    /** Raises the log level, because the server would log thousands of lines about the invalid requests. */
    @BeforeEach
    void raiseLogLevel() {
        level(Level.WARN);
    }

    @AfterEach
    void restoreLogLevel() {
        level(null);
    }

    private static void level(Level level) {
        ((Logger) LoggerFactory.getLogger(RestFuzzTest.class.getPackageName())).setLevel(level);
    }

    @Test
    void nothingBreaksAndNothingChanges() throws Exception {
        RestFixture fixture = new RestFixture();
        var config =
                RestFixture.config("127.0.0.1", 0, RestFixture.accessRules(Optional.empty(), false), Optional.empty());
        String before = fixture.stored();
        int answered = 0;
        try (RestServer server = RestServer.start(config, fixture.api(config))) {
            for (int i = 0; i < INPUTS; i++) {
                String request = request();
                String answer = send(server.port(), request);
                String shown = request.substring(0, Math.min(request.length(), 400));
                assertThat(answer)
                        .as("input %s: %s", i, shown)
                        .doesNotStartWith("HTTP/1.1 500")
                        .doesNotContain("Exception", "\tat ", "org.pgregent", "org.eclipse");
                answered += answer.startsWith("HTTP/1.1 ") ? 1 : 0;
                if (i % 100 == 0) {
                    assertThat(fixture.stored()).as("before input %s", i).isEqualTo(before);
                }
            }
            assertThat(send(server.port(), "GET /health HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n"))
                    .startsWith("HTTP/1.1 200 ");
        }
        assertThat(fixture.stored()).isEqualTo(before);
        assertThat(fixture.wakes).hasValue(0);
        assertThat(answered).isGreaterThan(INPUTS * 9 / 10);
    }
}
