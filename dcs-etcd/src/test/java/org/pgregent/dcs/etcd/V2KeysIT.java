package org.pgregent.dcs.etcd;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.pgregent.dcs.etcd.EtcdTestSupport.CALL;

import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpRequest.BodyPublishers;
import java.net.http.HttpResponse.BodyHandlers;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.pgregent.dcs.spi.Dcs;
import org.pgregent.dcs.spi.DcsConfig;
import org.pgregent.dcs.spi.DcsException;
import org.pgregent.dcs.spi.DcsRefusedException;
import org.pgregent.dcs.spi.DcsUnavailableException;
import org.pgregent.dcs.spi.Expect;
import org.pgregent.dcs.testkit.FreePorts;

/**
 * Tests the {@code etcd} section against a server that also holds v2 keys, as Patroni writes them with that section.
 */
@Tag("ci")
class V2KeysIT {

    private static Dcs connect(String section, Map<String, Object> settings) throws DcsException {
        return new EtcdProvider()
                .connect(new DcsConfig(section, settings, "n1", Path.of("/nowhere"), EtcdTestSupport.TTL));
    }

    private static void putV2(EtcdServer server, String path, String type, String body) throws Exception {
        HttpRequest request = HttpRequest.newBuilder(
                        URI.create("http://" + server.hosts().get(0) + "/v2" + path))
                .version(HttpClient.Version.HTTP_1_1)
                .header("Content-Type", "application/" + type)
                .PUT(BodyPublishers.ofString(body))
                .build();
        assertThat(HttpClient.newHttpClient()
                        .send(request, BodyHandlers.ofString())
                        .statusCode())
                .as("PUT " + path)
                .isBetween(200, 201);
    }

    @Test
    void aClusterInTheV2KeysIsRefusedWithTheSteps() throws Exception {
        try (EtcdServer server = EtcdServer.start(EtcdServer.Setup.of(1).withFlags("--enable-v2"));
                Dcs etcd = connect("etcd", server.section());
                Dcs etcd3 = connect("etcd3", server.section())) {
            putV2(server, "/keys/service/my%20db/leader", "x-www-form-urlencoded", "value=n2");

            assertThatThrownBy(() -> etcd.readAll("/service/my db", CALL))
                    .isInstanceOf(DcsRefusedException.class)
                    .hasMessageContainingAll("/service/my db", "v2 keys", "patronictl pause --wait", "etcd3");
            assertThat(etcd.readAll("/service/other", CALL).entries()).isEmpty();
            assertThat(etcd3.readAll("/service/my db", CALL).entries()).isEmpty();
        }
    }

    @Test
    void v2KeysThatWereLeftBehindDoNotStopAClusterThatHasV3Keys() throws Exception {
        try (EtcdServer server = EtcdServer.start(EtcdServer.Setup.of(1).withFlags("--enable-v2"));
                Dcs before = connect("etcd", server.section());
                Dcs after = connect("etcd", server.section())) {
            putV2(server, "/keys/service/main/initialize", "x-www-form-urlencoded", "value=1");
            EtcdTestSupport.put(before, "/service/main/initialize", "1", Expect.absent());
            assertThat(before.readAll("/service/main", CALL).entries()).hasSize(1);

            putV2(server, "/keys/service/main/members/n2", "x-www-form-urlencoded", "value=x&ttl=600");
            assertThatThrownBy(() -> after.readAll("/service/main", CALL)).isInstanceOf(DcsRefusedException.class);
        }
    }

    @Test
    void unreadableV2KeysBlockTheReadEvenIfThereAreV3Keys() throws Exception {
        try (EtcdServer server = EtcdServer.start(EtcdServer.Setup.of(1).withFlags("--enable-v2"));
                Dcs etcd = connect("etcd", server.section())) {
            // The guest role may read everything, unless it exists before authentication is enabled.
            putV2(server, "/auth/roles/guest", "json", "{\"role\":\"guest\"}");
            putV2(server, "/auth/users/root", "json", "{\"user\":\"root\",\"password\":\"secret\"}");
            putV2(server, "/auth/enable", "json", "");
            EtcdTestSupport.put(etcd, "/service/main/initialize", "1", Expect.absent());

            assertThatThrownBy(() -> etcd.readAll("/service/main", CALL))
                    .isInstanceOf(DcsUnavailableException.class)
                    .hasMessageContainingAll("could not check", "HTTP status 401", "etcd3");
        }
    }

    @Test
    void whileAServerIsDownOnlyAClusterThatHasV3KeysIsRead() throws Exception {
        try (EtcdServer server = EtcdServer.start()) {
            Map<String, Object> section =
                    Map.of("hosts", List.of(server.hosts().get(0), "127.0.0.1:" + FreePorts.take()));
            try (Dcs etcd = connect("etcd", section)) {
                assertThatThrownBy(() -> etcd.readAll("/service/main", CALL))
                        .isInstanceOf(DcsUnavailableException.class)
                        .hasMessageContainingAll("could not check", "no response");
                EtcdTestSupport.put(etcd, "/service/main/initialize", "1", Expect.absent());
                assertThat(etcd.readAll("/service/main", CALL).entries()).hasSize(1);
            }
        }
    }

    @Test
    void aServerWithoutTheV2ApiIsUsed() throws Exception {
        try (EtcdServer server = EtcdServer.start();
                Dcs etcd = connect("etcd", server.section())) {
            assertThat(etcd.readAll("/service/main", CALL).entries()).isEmpty();
        }
    }
}
