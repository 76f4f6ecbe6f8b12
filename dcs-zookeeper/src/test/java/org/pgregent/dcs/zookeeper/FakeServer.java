package org.pgregent.dcs.zookeeper;

import java.io.DataInputStream;
import java.io.DataOutputStream;
import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.nio.charset.StandardCharsets;
import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.atomic.AtomicInteger;
import org.apache.zookeeper.proto.ConnectResponse;
import org.apache.zookeeper.server.command.FourLetterCommands;
import org.pgregent.dcs.spi.HostPort;
import org.pgregent.dcs.zookeeper.embedded.RawClient;
import org.slf4j.LoggerFactory;

/** Answers {@code srvr} and requests for a session as a ZooKeeper server does, and nothing else. */
final class FakeServer implements AutoCloseable {

    enum State {
        SERVING,
        ELECTING,
        FROZEN
    }

    volatile State state;
    final AtomicInteger probes = new AtomicInteger();
    final AtomicInteger sessions = new AtomicInteger();

    private final ServerSocket listener = new ServerSocket(0, 50, InetAddress.getLoopbackAddress());
    private final List<Socket> connections = new CopyOnWriteArrayList<>();

    FakeServer(State state) throws IOException {
        this.state = state;
        new Thread(this::acceptAll, "fake-server").start();
    }

    HostPort address() {
        return new HostPort(listener.getInetAddress().getHostAddress(), listener.getLocalPort());
    }

    private void acceptAll() {
        while (!listener.isClosed()) {
            try {
                Socket socket = listener.accept();
                connections.add(socket);
                answer(socket, state);
            } catch (IOException e) {
                LoggerFactory.getLogger(FakeServer.class).debug("A socket was closed", e);
            }
        }
    }

    private void answer(Socket socket, State now) throws IOException {
        if (now == State.FROZEN) {
            return;
        }
        if (new DataInputStream(socket.getInputStream()).readInt() == FourLetterCommands.srvrCmd) {
            String status = now == State.SERVING ? "Mode: follower" : "not currently serving requests";
            socket.getOutputStream().write(status.getBytes(StandardCharsets.US_ASCII));
            socket.close();
            probes.incrementAndGet();
        } else if (now == State.SERVING) {
            byte[] response = RawClient.bytes(new ConnectResponse(0, 3_600_000, 1, new byte[16], false));
            new DataOutputStream(socket.getOutputStream()).writeInt(response.length);
            socket.getOutputStream().write(response);
            sessions.incrementAndGet();
        } else {
            socket.close();
        }
    }

    void disconnectClients() throws IOException {
        for (Socket socket : connections) {
            socket.close();
        }
    }

    @Override
    public void close() throws IOException {
        listener.close();
        disconnectClients();
    }
}
