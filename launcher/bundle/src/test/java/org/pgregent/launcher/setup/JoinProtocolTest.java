package org.pgregent.launcher.setup;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.io.IOException;
import java.net.ServerSocket;
import java.net.Socket;
import java.security.KeyPair;
import java.security.KeyStore;
import java.security.cert.X509Certificate;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.FutureTask;
import javax.net.ssl.KeyManagerFactory;
import javax.net.ssl.SSLContext;
import org.junit.jupiter.api.Test;
import org.pgregent.dcs.spi.HostPort;
import org.pgregent.launcher.ctl.client.ServerList;

class JoinProtocolTest {

    private static final HostPort ANY_PORT = new HostPort("127.0.0.1", 0);

    private static Token tokenFor(ServerSocket server, Authority ca, Duration lifetime) throws Exception {
        return Token.create(new HostPort("127.0.0.1", server.getLocalPort()), ca.certificate(), lifetime);
    }

    @Test
    void anImpostorWithItsOwnCaReceivesNothing() throws Exception {
        assertReceivesNothing(Authority.create("main"), Authority.create("main"));
    }

    /** The CA's certificate is public, so presenting it must not be enough. */
    @Test
    void anImpostorWithTheCasCertificateButAnotherKeyReceivesNothing() throws Exception {
        Authority ca = Authority.create("main");
        assertReceivesNothing(
                ca, new Authority(ca.certificate(), Authority.newKeys().getPrivate()));
    }

    /** The user postgres can read a node's key, so a certificate from the CA must not be enough either. */
    @Test
    void anImpostorWithANodesCertificateReceivesNothing() throws Exception {
        Authority ca = Authority.create("main");
        KeyPair keys = Authority.newKeys();
        X509Certificate node = ca.issue(new Node("n1", "127.0.0.1", 5432, false), keys.getPublic());
        assertReceivesNothing(ca, new Authority(node, keys.getPrivate()));
    }

    @Test
    void anImpostorWithTheCasCertificateInItsChainReceivesNothing() throws Exception {
        Authority ca = Authority.create("main");
        KeyPair keys = Authority.newKeys();
        X509Certificate node = ca.issue(new Node("n1", "127.0.0.1", 5432, false), keys.getPublic());
        KeyStore store = KeyStore.getInstance("PKCS12");
        store.load(null, null);
        store.setKeyEntry("node", keys.getPrivate(), new char[0], new X509Certificate[] {node, ca.certificate()});
        KeyManagerFactory managers = KeyManagerFactory.getInstance("SunX509");
        managers.init(store, new char[0]);
        SSLContext context = SSLContext.getInstance("TLS");
        context.init(managers.getKeyManagers(), null, null);
        assertReceivesNothing(
                ca,
                context.getServerSocketFactory()
                        .createServerSocket(0, 1, ANY_PORT.resolve().getAddress()));
    }

    private static void assertReceivesNothing(Authority real, Authority impostor) throws Exception {
        assertReceivesNothing(real, Channel.listen(ANY_PORT, impostor));
    }

    private static void assertReceivesNothing(Authority real, ServerSocket server) throws Exception {
        try (server) {
            FutureTask<Integer> firstByte = new FutureTask<>(() -> {
                try (Socket socket = server.accept()) {
                    return socket.getInputStream().read();
                }
            });
            new Thread(firstByte).start();
            Token token = tokenFor(server, real, Duration.ofHours(1));
            assertThatThrownBy(() -> Channel.connect(token)).isInstanceOf(SetupException.class);
            assertThatThrownBy(firstByte::get).hasCauseInstanceOf(IOException.class);
        }
    }

    @Test
    void anExpiredTokenAndAClosedPortAreExplained() throws Exception {
        Authority ca = Authority.create("main");
        ServerSocket server = Channel.listen(ANY_PORT, ca);
        Token expired = Token.parse(tokenFor(server, ca, Duration.ofMinutes(-1)).text());
        server.close();
        assertThatThrownBy(() -> Channel.connect(expired)).hasMessageContaining("expired at " + expired.expiry());
        assertThatThrownBy(() -> Channel.requireReachable("n2", List.of(expired.inviter())))
                .hasMessageContainingAll("n2 cannot connect to " + expired.inviter(), "firewall");
    }

    @Test
    void theServerListSurvivesItsTextAndNeverReusesAnId() throws Exception {
        ServerList first = Node.serversOf(List.of(
                new Node("n1", "10.0.0.1", 5432, false),
                new Node("n2", "fd00::2", 5432, false),
                new Node("w", "w.example.org", 5432, true)));
        assertThat(ServerList.parse(first.text() + "postgresql: {bin_dir: /tmp}\n"))
                .isEqualTo(first);
        ServerList grown = first.with("n4", "10.0.0.4", false);
        ServerList.Server removed = grown.find("n4").orElseThrow();
        // The guides to restoring and upgrading reset the version.
        String reset = grown.without(removed).text().replace("servers_version: 3", "servers_version: 1");
        assertThat(ServerList.parse(reset)
                        .with("n5", "10.0.0.5", false)
                        .find("n5")
                        .orElseThrow()
                        .id())
                .isGreaterThan(removed.id());
    }
}
