package org.pgregent.rest.client;

import static org.assertj.core.api.Assertions.assertThat;

import com.sun.net.httpserver.HttpServer;
import java.io.IOException;
import java.io.OutputStream;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.stream.IntStream;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.pgregent.core.model.NodeName;
import org.pgregent.core.model.RecoveryReport;
import org.pgregent.core.port.Recoveries;
import org.pgregent.host.tls.TlsFiles;

class HttpRecoveriesTest {
    @TempDir
    Path directory;

    private Recoveries recoveries;

    @BeforeEach
    void open() throws Exception {
        TlsFiles tls = new TlsFiles(Optional.empty(), Optional.empty(), Optional.empty(), Optional.empty(), false);
        recoveries = HttpRecoveries.of(Map.of("embedded", Map.of("secret", "s", "data_dir", directory)), tls)
                .orElseThrow();
    }

    @Test
    void onlyACommittedRemovalCountsAndALaterServerHasNotLeft() throws IOException {
        assertThat(recoveries.hasLeftQuorum(1)).isFalse();
        store("f00000000", 2, 3, 4);
        store("1000000000", 2, 3);
        store("next", 2);

        assertThat(IntStream.rangeClosed(1, 5).filter(recoveries::hasLeftQuorum))
                .containsExactly(1, 4);
    }

    @Test
    void anOlderAgentIsRecognizedByItsStatus() throws IOException {
        assertThat(queryServerWithStatus("{\"patroni\": {\"scope\": \"main\", \"name\": \"n2\"}}"))
                .contains(new RecoveryReport("main", new NodeName("n2"), RecoveryReport.State.UNSUPPORTED, List.of()));
        assertThat(queryServerWithStatus("<html>")).isEmpty();
    }

    private void store(String version, int... ids) throws IOException {
        List<String> lines = IntStream.of(ids)
                .mapToObj(id -> "server." + id + "=host:2888:3888:participant")
                .toList();
        Files.write(directory.resolve("quorum.properties.dynamic." + version), lines);
    }

    private Optional<RecoveryReport> queryServerWithStatus(String status) throws IOException {
        HttpServer server = HttpServer.create(new InetSocketAddress(InetAddress.getLoopbackAddress(), 0), 0);
        server.createContext("/patroni", exchange -> {
            exchange.sendResponseHeaders(200, 0);
            try (OutputStream out = exchange.getResponseBody()) {
                out.write(status.getBytes(StandardCharsets.UTF_8));
            }
        });
        server.start();
        try {
            CompletableFuture<Optional<RecoveryReport>> report = new CompletableFuture<>();
            String url = "http://127.0.0.1:" + server.getAddress().getPort() + "/patroni";
            recoveries.query(url, Duration.ofSeconds(60), report::complete);
            return report.join();
        } finally {
            server.stop(0);
        }
    }
}
