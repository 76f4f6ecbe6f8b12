package org.pgregent.dcs.testkit;

import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.Proxy;
import java.net.ProxySelector;
import java.net.SocketAddress;
import java.net.URI;
import java.util.List;
import java.util.concurrent.ForkJoinPool;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;

/** Simulates an embedding application that blocks the common pool or sets a proxy, until it is closed. */
public final class HostApplication implements AutoCloseable {

    private final Runnable undo;

    private HostApplication(Runnable undo) {
        this.undo = undo;
    }

    /**
     * Blocks all threads of the common pool, like a parallel stream whose tasks wait. Before Java 25,
     * {@code CompletableFuture} uses that pool only if its parallelism is at least two.
     */
    public static HostApplication blockingTheCommonPool() throws InterruptedException {
        int threads = ForkJoinPool.getCommonPoolParallelism();
        Semaphore started = new Semaphore(0);
        Semaphore released = new Semaphore(0);
        // The pool may have spare threads, so tasks are added until some of them stay in its queue.
        do {
            for (int i = 0; i < threads; i++) {
                ForkJoinPool.commonPool().execute(() -> {
                    started.release();
                    released.acquireUninterruptibly();
                });
            }
        } while (threads > 0 && started.tryAcquire(threads, 100, TimeUnit.MILLISECONDS));
        return new HostApplication(() -> released.release(Integer.MAX_VALUE));
    }

    /** Sets a default proxy that refuses all connections. An HTTP proxy does not affect plain sockets. */
    public static HostApplication withProxy(Proxy.Type type) {
        ProxySelector before = ProxySelector.getDefault();
        Proxy unreachable = new Proxy(type, new InetSocketAddress(InetAddress.getLoopbackAddress(), 1));
        ProxySelector.setDefault(new ProxySelector() {
            @Override
            public List<Proxy> select(URI uri) {
                return List.of(unreachable);
            }

            @Override
            public void connectFailed(URI uri, SocketAddress proxy, IOException failure) {
                // Nothing to do: the code that tried to connect receives this exception too.
            }
        });
        return new HostApplication(() -> ProxySelector.setDefault(before));
    }

    @Override
    public void close() {
        undo.run();
    }
}
