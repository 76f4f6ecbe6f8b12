package org.pgregent.dcs.zookeeper;

import java.io.IOException;
import java.net.InetSocketAddress;
import java.net.Proxy;
import java.net.Socket;
import java.net.SocketTimeoutException;
import java.net.UnknownHostException;
import java.nio.charset.StandardCharsets;
import java.security.cert.X509Certificate;
import java.time.Duration;
import java.util.Optional;
import java.util.function.Consumer;
import javax.net.ssl.SSLHandshakeException;
import javax.net.ssl.SSLSocket;
import org.pgregent.dcs.spi.HostPort;
import org.pgregent.host.tls.CertificateDates;

/** The state of a ZooKeeper server according to the four-letter command {@code srvr}, which needs no authentication. */
public enum ServerStatus {
    /** The server is part of a quorum and accepts clients. */
    SERVING,
    /** The server is listening but has no quorum. */
    WAITING,
    /** The server is not listening or does not respond. */
    SILENT,
    /** The server is listening, but the TLS handshake fails, as with an expired certificate. It may be serving. */
    REFUSED,
    /** The host name cannot be resolved. The server may be serving, because its established connections need no DNS. */
    UNKNOWN;

    /** Only a server that accepts clients reports its mode, such as leader or follower. */
    private static final String MODE = "Mode: ";

    public static ServerStatus of(HostPort server, Optional<ZooKeeperTls> tls, Duration timeout) {
        return of(server, tls, timeout, certificate -> {});
    }

    /** Queries the status of the server, and passes its TLS certificate, if any, to {@code presented}. */
    static ServerStatus of(
            HostPort server, Optional<ZooKeeperTls> tls, Duration timeout, Consumer<X509Certificate> presented) {
        try (Socket socket = connected(server, server.resolve(), tls, Math.toIntExact(timeout.toMillis()))) {
            if (socket instanceof SSLSocket secure) {
                presented.accept((X509Certificate) secure.getSession().getPeerCertificates()[0]);
            }
            String answer = query(socket, Math.toIntExact(timeout.toMillis()));
            if (answer.contains(MODE)) {
                return SERVING;
            }
            return answer.isEmpty() ? SILENT : WAITING;
        } catch (SocketTimeoutException slow) {
            // A TLS handshake is expensive, so a timeout with TLS suggests a slow server rather than a dead one.
            return tls.isPresent() ? WAITING : SILENT;
        } catch (SSLHandshakeException certificate) {
            CertificateDates.rejectedIn(certificate).ifPresent(presented);
            return REFUSED;
        } catch (UnknownHostException noDns) {
            return UNKNOWN;
        } catch (IOException silent) {
            return SILENT;
        }
    }

    /** Returns whether the server at this address is part of a quorum. Its certificate must match its name. */
    static boolean isServing(HostPort server, InetSocketAddress address, Optional<ZooKeeperTls> tls, int timeoutMs)
            throws IOException {
        try (Socket socket = connected(server, address, tls, timeoutMs)) {
            return query(socket, timeoutMs).contains(MODE);
        }
    }

    /** Sends {@code srvr} and returns the response, which is empty if the server closes the connection without one. */
    static String query(HostPort server, Optional<ZooKeeperTls> tls, int timeoutMs) throws IOException {
        try (Socket socket = connected(server, server.resolve(), tls, timeoutMs)) {
            return query(socket, timeoutMs);
        }
    }

    private static String query(Socket socket, int timeoutMs) throws IOException {
        socket.setSoTimeout(timeoutMs);
        socket.getOutputStream().write("srvr".getBytes(StandardCharsets.US_ASCII));
        socket.getOutputStream().flush();
        return new String(socket.getInputStream().readNBytes(4096), StandardCharsets.UTF_8);
    }

    private static Socket connected(
            HostPort server, InetSocketAddress address, Optional<ZooKeeperTls> tls, int timeoutMs) throws IOException {
        if (tls.isPresent()) {
            return tls.get().connect(server, address, timeoutMs);
        }
        Socket socket = new Socket(Proxy.NO_PROXY);
        try {
            socket.connect(address, timeoutMs);
            return socket;
        } catch (IOException | RuntimeException e) {
            socket.close();
            throw e;
        }
    }
}
