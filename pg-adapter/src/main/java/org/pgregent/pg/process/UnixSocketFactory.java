package org.pgregent.pg.process;

import java.io.IOException;
import java.net.ConnectException;
import java.net.InetAddress;
import java.net.Socket;
import java.net.StandardProtocolFamily;
import java.net.UnixDomainSocketAddress;
import java.nio.channels.SocketChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;
import java.util.Properties;
import javax.net.SocketFactory;

/**
 * Connects the JDBC driver to a local server through a Unix-domain socket, which allows peer authentication. The class
 * is public because the driver instantiates it by reflection.
 */
public final class UnixSocketFactory extends SocketFactory {

    private final Path socket;

    public UnixSocketFactory(String socket) {
        this.socket = Path.of(socket);
    }

    /** Returns the first Unix-domain socket of the server, as listed in postmaster.pid, or empty if it has none. */
    public static Optional<Path> of(Path dataDir) throws IOException {
        Path file = dataDir.resolve("postmaster.pid");
        List<String> lines = Files.exists(file) ? Files.readAllLines(file) : List.of();
        return lines.size() > 4 && lines.get(4).startsWith("/")
                ? Optional.of(
                        Path.of(lines.get(4).strip(), ".s.PGSQL." + lines.get(3).strip()))
                : Optional.empty();
    }

    public static void use(Path socket, Properties connection) {
        connection.setProperty("socketFactory", UnixSocketFactory.class.getName());
        connection.setProperty("socketFactoryArg", socket.toString());
        // PostgreSQL supports no encryption on Unix-domain sockets, so override any configured mode.
        connection.setProperty("sslmode", "disable");
        connection.setProperty("gssEncMode", "disable");
    }

    /** Returns a socket that is already connected, so that the driver does not try to connect it to a TCP address. */
    @Override
    public Socket createSocket() throws IOException {
        SocketChannel channel = SocketChannel.open(StandardProtocolFamily.UNIX);
        try {
            // A blocking connect would wait forever if the server hangs and its listen backlog is full.
            channel.configureBlocking(false);
            if (!channel.connect(UnixDomainSocketAddress.of(socket))) {
                throw new IOException("the server is not accepting connections, and its listen backlog is full");
            }
            return new UnixSocket(channel);
        } catch (IOException e) {
            channel.close();
            ConnectException refused = new ConnectException("cannot connect to " + socket + ": " + e.getMessage());
            refused.initCause(e);
            throw refused;
        }
    }

    @Override
    public Socket createSocket(String host, int port) throws IOException {
        return createSocket();
    }

    @Override
    public Socket createSocket(String host, int port, InetAddress localHost, int localPort) throws IOException {
        return createSocket();
    }

    @Override
    public Socket createSocket(InetAddress host, int port) throws IOException {
        return createSocket();
    }

    @Override
    public Socket createSocket(InetAddress address, int port, InetAddress localAddress, int localPort)
            throws IOException {
        return createSocket();
    }
}
