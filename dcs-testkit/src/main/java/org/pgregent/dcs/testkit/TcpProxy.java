package org.pgregent.dcs.testkit;

import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.net.BindException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.Proxy;
import java.net.ServerSocket;
import java.net.Socket;
import java.time.Duration;
import java.util.Arrays;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.TimeUnit;
import java.util.function.BooleanSupplier;

/**
 * A TCP proxy on the loopback interface that forwards to one port and lets tests inject network faults. Unless a method
 * states otherwise, a fault affects both open and new connections.
 */
public final class TcpProxy implements AutoCloseable {

    /** A client connection and the corresponding connection to the server. */
    private record Link(Socket client, Socket server) {

        void reset() {
            for (Socket socket : new Socket[] {client, server}) {
                try {
                    socket.setSoLinger(true, 0);
                    socket.close();
                } catch (IOException alreadyClosed) {
                    // Ignore the error: the socket is already closed.
                }
            }
        }
    }

    private static final InetAddress LOOPBACK = InetAddress.getLoopbackAddress();

    private final int target;
    private final int port;
    private final Set<Link> links = ConcurrentHashMap.newKeySet();
    private final Set<Link> silent = ConcurrentHashMap.newKeySet();
    private final Object gate = new Object();
    private volatile BooleanSupplier deliversAnswer = () -> true;
    private boolean holding;
    private boolean closed;
    private Duration delay = Duration.ZERO;
    private ServerSocket listener;
    private Thread acceptor;
    /** Keeps the port occupied while the proxy does not listen. */
    private Socket reservation;

    /** Listens on a port from {@link FreePorts}, so that no other test takes it during a simulated outage. */
    public TcpProxy(int targetPort) throws IOException {
        this(FreePorts.take(), targetPort);
    }

    public TcpProxy(int ownPort, int targetPort) throws IOException {
        this.target = targetPort;
        this.listener = new ServerSocket();
        listener.setReuseAddress(true);
        listener.bind(new InetSocketAddress(LOOPBACK, ownPort));
        this.port = listener.getLocalPort();
        this.acceptor = accept(listener);
    }

    public int port() {
        return port;
    }

    /**
     * Resumes normal forwarding after {@link #drop}, {@link #blackHole} or {@link #delay}. Data that was held back is
     * delivered now, as if TCP had retransmitted it.
     */
    public void restore() throws IOException {
        synchronized (gate) {
            holding = false;
            delay = Duration.ZERO;
            gate.notifyAll();
            if (reservation != null) {
                reservation.close();
                reservation = null;
                listener = new ServerSocket();
                listener.setReuseAddress(true);
                listener.bind(new InetSocketAddress(LOOPBACK, port));
                acceptor = accept(listener);
            }
        }
    }

    /** Resets every connection and refuses new ones. */
    public void drop() throws IOException {
        synchronized (gate) {
            if (reservation != null) {
                return;
            }
            listener.close();
            try {
                // Wait for the thread that accepts connections to exit, because the listening port cannot be bound
                // again until then.
                acceptor.join();
                links.forEach(Link::reset);
                links.clear();
                reservation = reserve();
            } catch (InterruptedException e) {
                Thread.currentThread().interrupt();
                throw new IOException("interrupted", e);
            }
        }
    }

    /**
     * Binds a socket to the port to keep it reserved. The bind is retried, because a child process that is just being
     * started inherits the old listening socket, and keeps it open until it calls exec.
     */
    private Socket reserve() throws IOException, InterruptedException {
        for (int attempt = 1; ; attempt++) {
            Socket socket = new Socket(Proxy.NO_PROXY);
            try {
                socket.setReuseAddress(true);
                socket.bind(new InetSocketAddress(LOOPBACK, port));
                return socket;
            } catch (BindException stillListening) {
                socket.close();
                if (attempt == 500) {
                    throw stillListening;
                }
                Thread.sleep(20);
            }
        }
    }

    /** Holds back all data in both directions. Connections stay open, and new connections are accepted. */
    public void blackHole() {
        synchronized (gate) {
            holding = true;
        }
    }

    /**
     * Discards all further data on the currently open connections, as if a firewall had dropped their state. New
     * connections work.
     */
    public void silenceOpenConnections() {
        silent.addAll(links);
    }

    /**
     * Sets a check that runs before any data from the server is delivered. The check may block. If it returns false,
     * the connection is reset.
     */
    void checkAnswers(BooleanSupplier check) {
        deliversAnswer = check;
    }

    /** Delays all data by this time in each direction. */
    public void delay(Duration by) {
        synchronized (gate) {
            delay = by;
        }
    }

    /** Sends end-of-stream to the client of every open connection. Data from the clients still reaches the server. */
    public void halfClose() {
        for (Link link : links) {
            try {
                link.client().shutdownOutput();
            } catch (IOException alreadyClosed) {
                // Ignore the error: the connection is already closed.
            }
        }
    }

    private Thread accept(ServerSocket from) {
        return daemon("proxy-accept-" + port, () -> {
            while (true) {
                Link link;
                try {
                    link = new Link(from.accept(), new Socket(Proxy.NO_PROXY));
                } catch (IOException closedByUs) {
                    return;
                }
                links.add(link);
                daemon("proxy-connect-" + port, () -> connect(link));
            }
        });
    }

    private void connect(Link link) {
        try {
            waitAtGate(System.nanoTime());
            link.client().setTcpNoDelay(true);
            link.server().setTcpNoDelay(true);
            link.server().connect(new InetSocketAddress(LOOPBACK, target));
            // Get all streams now, because a half-closed socket no longer returns them.
            InputStream fromClient = link.client().getInputStream();
            OutputStream toClient = link.client().getOutputStream();
            InputStream fromServer = link.server().getInputStream();
            daemon("proxy-back-" + port, () -> pump(link, fromServer, toClient, link.client()));
            pump(link, fromClient, link.server().getOutputStream(), link.server());
        } catch (IOException refusedByTarget) {
            end(link);
        }
    }

    /**
     * Forwards data in one direction of a proxied connection. The data is written by a separate thread, so that reading
     * continues during an injected delay and the delays of successive packets do not add up.
     */
    private void pump(Link link, InputStream in, OutputStream out, Socket to) {
        ExecutorService sender = Executors.newSingleThreadExecutor(work -> {
            Thread thread = new Thread(work, "proxy-send-" + port);
            thread.setDaemon(true);
            return thread;
        });
        byte[] buffer = new byte[16_384];
        try {
            for (int n = in.read(buffer); n >= 0; n = in.read(buffer)) {
                byte[] data = Arrays.copyOf(buffer, n);
                sender.execute(delayed(link, () -> {
                    if (to.equals(link.client()) && !deliversAnswer.getAsBoolean()) {
                        end(link);
                    } else {
                        out.write(data);
                    }
                }));
            }
            sender.execute(delayed(link, to::shutdownOutput));
        } catch (IOException oneSideIsGone) {
            sender.execute(silent.contains(link) ? () -> {} : () -> end(link));
        } finally {
            sender.shutdown();
        }
    }

    private interface Delivery {
        void run() throws IOException;
    }

    private Runnable delayed(Link link, Delivery delivery) {
        long arrived = System.nanoTime();
        return () -> {
            try {
                waitAtGate(arrived);
                if (!silent.contains(link)) {
                    delivery.run();
                }
            } catch (IOException oneSideIsGone) {
                end(link);
            }
        };
    }

    private void waitAtGate(long arrived) throws IOException {
        synchronized (gate) {
            long until = arrived + delay.toNanos();
            try {
                while (!closed && (holding || System.nanoTime() < until)) {
                    if (holding) {
                        gate.wait();
                    } else {
                        TimeUnit.NANOSECONDS.timedWait(gate, until - System.nanoTime());
                    }
                }
            } catch (InterruptedException e) {
                Thread.currentThread().interrupt();
                throw new IOException("interrupted", e);
            }
        }
    }

    private void end(Link link) {
        links.remove(link);
        link.reset();
    }

    private static Thread daemon(String name, Runnable work) {
        Thread thread = new Thread(work, name);
        thread.setDaemon(true);
        thread.start();
        return thread;
    }

    @Override
    public void close() throws IOException {
        drop();
        synchronized (gate) {
            closed = true;
            reservation.close();
            gate.notifyAll();
        }
    }
}
