package org.pgregent.dcs.zookeeper.embedded;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.net.SocketException;
import java.time.Duration;
import java.util.Set;
import java.util.concurrent.CountDownLatch;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.pgregent.host.net.Handshakes;

@Timeout(value = 60, threadMode = Timeout.ThreadMode.SEPARATE_THREAD)
class ReplicationPortTest {

    private static final Duration FOREVER = Duration.ofHours(1);

    private final ServerSocket listener = new ServerSocket();
    private final CountDownLatch authenticated = new CountDownLatch(1);

    ReplicationPortTest() throws IOException {}

    @AfterEach
    void close() throws IOException {
        listener.close();
    }

    /** The password is the byte 1. */
    private ReplicationPort bind(Duration earlyMax) throws IOException {
        ReplicationPort.Authenticator password = socket -> {
            if (socket.getInputStream().read() != 1) {
                throw new IOException("wrong password");
            }
            authenticated.countDown();
        };
        ReplicationPort port = new ReplicationPort(listener, new Handshakes(FOREVER, Set::of), password, earlyMax);
        port.bind(new InetSocketAddress(InetAddress.getLoopbackAddress(), 0));
        return port;
    }

    private Socket connect(int password) throws IOException {
        Socket socket = new Socket(listener.getInetAddress(), listener.getLocalPort());
        socket.getOutputStream().write(password);
        return socket;
    }

    @Test
    void aFollowerThatArrivesBeforeTheTermIsAccepted() throws Exception {
        ReplicationPort port = bind(FOREVER);
        try (Socket follower = connect(1)) {
            authenticated.await();
            try (Socket accepted = port.beginTerm().accept()) {
                assertThat(accepted.getPort()).isEqualTo(follower.getLocalPort());
            }
        }
    }

    @Test
    void afterATermThePortStaysBoundAndDisconnectsFollowers() throws Exception {
        ServerSocket term = bind(ReplicationPort.EARLY_MAX).beginTerm();
        term.close();
        assertThatThrownBy(term::accept).isInstanceOf(SocketException.class);
        try (Socket follower = connect(1)) {
            assertThat(follower.getInputStream().read()).isEqualTo(-1);
        }
    }

    @Test
    void aFormerLeaderCannotEndTheNextTerm() throws Exception {
        ReplicationPort port = bind(FOREVER);
        ServerSocket former = port.beginTerm();
        ServerSocket next = port.beginTerm();
        former.close();
        assertThat(next.isClosed()).isFalse();
    }

    @Test
    void aStrangerDoesNotReachTheLeader() throws Exception {
        bind(FOREVER).beginTerm();
        try (Socket stranger = connect(2)) {
            assertThat(stranger.getInputStream().read()).isEqualTo(-1);
        }
    }
}
