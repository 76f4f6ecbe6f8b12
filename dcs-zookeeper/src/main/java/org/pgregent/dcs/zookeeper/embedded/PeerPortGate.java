package org.pgregent.dcs.zookeeper.embedded;

import java.io.ByteArrayInputStream;
import java.io.DataInputStream;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.io.SequenceInputStream;
import java.net.InetAddress;
import java.net.Proxy;
import java.net.Socket;
import java.net.SocketAddress;
import java.net.SocketException;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.Set;
import java.util.function.Consumer;
import java.util.function.Supplier;
import javax.security.sasl.SaslException;
import org.apache.zookeeper.server.quorum.auth.QuorumAuthServer;
import org.apache.zookeeper.server.quorum.auth.SaslQuorumAuthServer;
import org.pgregent.host.net.Handshakes;

/**
 * Authenticates the connections to the election port and the replication port before ZooKeeper reads them.
 *
 * <p>ZooKeeper's own authentication is easy to block. It handles followers one at a time, and election connections on
 * the few threads that also open outgoing connections. An attacker who connects and sends nothing could thus keep a
 * server out of the quorum. ZooKeeper also resolves host names sent by unauthenticated peers.
 */
final class PeerPortGate {

    /**
     * The size limit of a handshake packet, in bytes. A genuine address list or SASL token takes a few hundred bytes,
     * but ZooKeeper would allocate up to 2 MB for a token.
     */
    private static final int PACKET_MAX = 2048;

    /**
     * Header sizes in bytes. The greeting, which opens an election connection, begins with a version (8), a server ID
     * (8) and a length (4). A SASL packet begins with a magic number (8), a status (4) and a length (4).
     */
    private static final int GREETING_HEADER = 20;

    private static final int SASL_HEADER = 16;

    private final QuorumAuthServer sasl;
    private final Duration deadline;
    private final Handshakes voters;

    PeerPortGate(Duration deadline, Supplier<Set<InetAddress>> members) throws SaslException {
        this.sasl = new SaslQuorumAuthServer(true, QuorumJaasConfiguration.SERVER, Set.of());
        this.deadline = deadline;
        this.voters = new Handshakes(deadline, members);
    }

    /** Passes a connection to the election port on, once it has authenticated. */
    void admitVoter(Socket socket, Consumer<Socket> next) {
        voters.start(ZooKeeperInternals.transport(socket), socket.getInetAddress(), () -> {
            byte[] greeting = readPacket(socket.getInputStream(), GREETING_HEADER);
            authenticate(socket);
            next.accept(new Greeted(socket, greeting));
        });
    }

    /** Blocks until a connection to the {@link ReplicationPort} has authenticated, or throws. */
    void authenticateFollower(Socket socket) throws IOException {
        socket.setSoTimeout(Math.toIntExact(deadline.toMillis()));
        authenticate(socket);
    }

    private void authenticate(Socket socket) throws IOException {
        sasl.authenticate(socket, new DataInputStream(new SaslPackets(socket.getInputStream())));
    }

    /** Reads a header that ends with a length, and that many bytes. A negative length stands for no content. */
    private static byte[] readPacket(InputStream stream, int headerSize) throws IOException {
        DataInputStream in = new DataInputStream(stream);
        byte[] header = new byte[headerSize];
        in.readFully(header);
        int length = Math.max(0, ByteBuffer.wrap(header).getInt(headerSize - Integer.BYTES));
        if (length > PACKET_MAX) {
            throw new IOException("a packet of " + length + " bytes is too large for a handshake");
        }
        byte[] packet = ByteBuffer.allocate(headerSize + length).put(header).array();
        in.readFully(packet, headerSize, length);
        return packet;
    }

    /** Reads one packet at a time, so that what follows the handshake stays in the socket. */
    private static final class SaslPackets extends InputStream {
        private final InputStream in;
        private ByteArrayInputStream packet;

        SaslPackets(InputStream in) throws IOException {
            this.in = in;
            this.packet = new ByteArrayInputStream(readPacket(in, SASL_HEADER));
        }

        @Override
        public int read() throws IOException {
            if (packet.available() == 0) {
                packet = new ByteArrayInputStream(readPacket(in, SASL_HEADER));
            }
            return packet.read();
        }

        @Override
        public int read(byte[] into, int offset, int length) throws IOException {
            if (length > 0 && packet.available() == 0) {
                packet = new ByteArrayInputStream(readPacket(in, SASL_HEADER));
            }
            return length == 0 ? 0 : packet.read(into, offset, length);
        }

        /**
         * Marks a position in the current packet. That suffices, because ZooKeeper uses mark and reset only within the
         * first packet's header.
         */
        @Override
        public synchronized void mark(int limit) {
            packet.mark(limit);
        }

        @Override
        public synchronized void reset() {
            packet.reset();
        }
    }

    /**
     * Wraps a socket so that ZooKeeper can read the greeting that the gate has already consumed. It implements only the
     * methods that ZooKeeper's election uses.
     */
    private static final class Greeted extends Socket {
        private final Socket socket;
        private final byte[] greeting;

        Greeted(Socket socket, byte[] greeting) {
            super(Proxy.NO_PROXY);
            this.socket = socket;
            this.greeting = greeting;
        }

        @Override
        public InputStream getInputStream() throws IOException {
            return new SequenceInputStream(new ByteArrayInputStream(greeting), socket.getInputStream());
        }

        @Override
        public OutputStream getOutputStream() throws IOException {
            return socket.getOutputStream();
        }

        @Override
        public synchronized void setSoTimeout(int timeout) throws SocketException {
            socket.setSoTimeout(timeout);
        }

        @Override
        public SocketAddress getRemoteSocketAddress() {
            return socket.getRemoteSocketAddress();
        }

        @Override
        public synchronized void close() throws IOException {
            socket.close();
        }
    }
}
