package org.pgregent.rest.client;

import static org.assertj.core.api.Assertions.assertThat;

import com.sun.net.httpserver.HttpServer;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.pgregent.core.model.FailsafeMap;
import org.pgregent.core.model.FailsafeView.Answer;
import org.pgregent.core.model.NodeName;
import org.pgregent.core.port.Failsafe;
import org.pgregent.rest.FailsafeApi;
import org.pgregent.rest.RestFixture;

class HttpFailsafeTest {

    @TempDir
    Path directory;

    @Test
    void countsOnlyAResponseFromTheAddressedMember() throws Exception {
        assertThat(accepted(Optional.of(FailsafeApi.member("main", "n2")), "n2"))
                .containsExactly("n2");
        assertThat(accepted(Optional.of(FailsafeApi.member("main", "n3")), "n2"))
                .isEmpty();
        assertThat(accepted(Optional.of(FailsafeApi.member("other", "n2")), "n2"))
                .isEmpty();
    }

    @Test
    void aPatroniResponseDoesNotCountForTwoMembersAtOneAddress() throws Exception {
        assertThat(accepted(Optional.empty(), "n2")).containsExactly("n2");
        assertThat(accepted(Optional.empty(), "n2", "n3")).isEmpty();
    }

    /**
     * Sends POST /failsafe to the given members and returns the names of those that the client counts as having
     * accepted. One stub server plays all members and accepts every request.
     *
     * @param answersAs the member name that the stub reports in its responses, if any
     */
    private Set<String> accepted(Optional<String> answersAs, String... members) throws Exception {
        HttpServer server = HttpServer.create(new InetSocketAddress(InetAddress.getLoopbackAddress(), 0), 0);
        server.createContext("/failsafe", exchange -> {
            answersAs.ifPresent(member -> exchange.getResponseHeaders().add(FailsafeApi.MEMBER_HEADER, member));
            exchange.sendResponseHeaders(200, 0);
            exchange.getResponseBody().write(FailsafeApi.ACCEPTED.getBytes(StandardCharsets.UTF_8));
            exchange.close();
        });
        server.start();
        try {
            String url = "http://127.0.0.1:" + server.getAddress().getPort() + "/patroni";
            CompletableFuture<Map<String, Answer>> done = new CompletableFuture<>();
            HttpPeers peers = new HttpPeers(RestFixture.config(
                            "127.0.0.1", 1, RestFixture.accessRules(Optional.empty(), false), Optional.empty())
                    .outgoing());
            new HttpFailsafe(peers, "main", Optional.empty(), directory.resolve("failsafe"))
                    .sendToMembers(
                            FailsafeMap.of(Stream.of(members).collect(Collectors.toMap(name -> name, name -> url))),
                            new Failsafe.Call(new NodeName("n1"), "postgres://n1", "http://n1", Map.of()),
                            Duration.ofSeconds(60),
                            done::complete);
            return done.get().keySet();
        } finally {
            server.stop(0);
        }
    }
}
