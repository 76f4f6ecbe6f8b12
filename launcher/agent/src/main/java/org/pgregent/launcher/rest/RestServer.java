package org.pgregent.launcher.rest;

import java.io.IOException;
import java.time.Duration;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.ScheduledThreadPoolExecutor;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;
import org.eclipse.jetty.server.Server;
import org.eclipse.jetty.server.handler.ErrorHandler;
import org.eclipse.jetty.util.thread.QueuedThreadPool;
import org.pgregent.launcher.config.RestConfig;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** The HTTP server around {@link RestApi}. May be used from any thread. */
public final class RestServer implements AutoCloseable {

    private static final Logger LOG = LoggerFactory.getLogger(RestServer.class);

    /** What Jetty itself needs beside the threads that answer. */
    private static final int SERVER_THREADS = 3;

    private static final Duration PATIENCE = Duration.ofSeconds(30);

    /** How long to wait for a port that another program may have, or that was ours until now. */
    private static final Duration RELEASE = Duration.ofSeconds(1);

    private static final Duration RELEASE_OURS = Duration.ofSeconds(30);
    private static final Duration RELEASE_POLL = Duration.ofMillis(20);

    private final Server server;
    private final RestApi api;
    private final ApiHandler handler;
    private final SlowRequests slow;
    private final ScheduledExecutorService clock;
    private Listener listener;

    /** @throws IOException naming the address or the file, if it cannot be used */
    public static RestServer start(RestConfig config, RestApi api) throws IOException {
        return start(config, api, PATIENCE);
    }

    /** @param patience how long a request may take to arrive */
    static RestServer start(RestConfig config, RestApi api, Duration patience) throws IOException {
        return start(config, new RestServer(config, api, patience));
    }

    /** Answers only {@code POST /failsafe} until {@link #serveAll}, because the agent knows nothing about the cluster yet. */
    public static RestServer startForFailsafe(RestConfig config, RestApi api) throws IOException {
        RestServer rest = new RestServer(config, api, PATIENCE);
        rest.handler.answerOnlyFailsafe(true);
        return start(config, rest);
    }

    /** Frees the address until {@link #serveAll}. */
    public synchronized void stopListening() {
        listener.close();
    }

    public synchronized void serveAll() throws IOException {
        handler.answerOnlyFailsafe(false);
        openAfterClose(listener, RELEASE_OURS);
    }

    private static RestServer start(RestConfig config, RestServer rest) throws IOException {
        try {
            rest.server.start();
            rest.listener.open();
            LOG.info("REST API thread_pool_size = {}", config.threads());
            return rest;
        } catch (Exception e) {
            rest.close();
            throw e instanceof IOException known
                    ? known
                    : new IOException("the REST interface does not start: " + e, e);
        }
    }

    private RestServer(RestConfig config, RestApi api, Duration patience) throws IOException {
        this.api = api;
        QueuedThreadPool threads = new QueuedThreadPool(config.threads() + SERVER_THREADS, 1, 30_000, 0, null, null);
        threads.setName("rest");
        threads.setDaemon(true);
        server = new Server(threads);
        server.setStopTimeout(0);
        ErrorHandler errors = new ErrorHandler();
        errors.setShowStacks(false);
        errors.setShowCauses(false);
        errors.setShowOrigin(false);
        server.setErrorHandler(errors);
        slow = new SlowRequests(patience);
        handler = new ApiHandler(api, config, slow);
        server.setHandler(handler);
        listener = new Listener(server, config, slow);
        clock = new ScheduledThreadPoolExecutor(1, work -> {
            Thread thread = new Thread(work, "rest-clock");
            thread.setDaemon(true);
            return thread;
        });
        long every = Math.max(1, patience.toMillis() / 10);
        clock.scheduleWithFixedDelay(slow::end, every, every, TimeUnit.MILLISECONDS);
    }

    /**
     * Takes over what may change while the server runs. Another address, and what belongs to TLS, make it listen anew, which ends
     * the connections there are.
     *
     * @return false if that is not possible: then all stays as it was, with an error in the log
     */
    public synchronized boolean reconfigure(RestConfig config) {
        try {
            if (!listener.serves(config)) {
                listen(new Listener(server, config, slow));
            }
        } catch (IOException e) {
            LOG.error("the REST interface stays as it was: {}", e.getMessage());
            return false;
        }
        api.reconfigure(config);
        handler.reconfigure(config);
        return true;
    }

    /** Both may want the same port, so the old one goes first. */
    private void listen(Listener next) throws IOException {
        Listener before = listener;
        int ours = before.port();
        before.close();
        try {
            openAfterClose(next, next.wants(ours) ? RELEASE_OURS : RELEASE);
            listener = next;
        } catch (IOException e) {
            openAfterClose(before, RELEASE_OURS);
            throw e;
        }
    }

    /** A port stays taken until the thread that waited there for clients has noticed the close. */
    private static void openAfterClose(Listener next, Duration release) throws IOException {
        long end = System.nanoTime() + release.toNanos();
        while (true) {
            try {
                next.open();
                return;
            } catch (IOException taken) {
                // An address that this machine does not have will not come by waiting.
                boolean mayBeFreeSoon = String.valueOf(taken.getMessage()).contains("in use");
                if (!mayBeFreeSoon || System.nanoTime() - end > 0) {
                    throw taken;
                }
                LockSupport.parkNanos(RELEASE_POLL.toNanos());
            }
        }
    }

    synchronized int port() {
        return listener.port();
    }

    /** Answers no requests any more. */
    @Override
    public synchronized void close() {
        clock.shutdownNow();
        handler.close();
        api.own().events().close();
        listener.close();
        try {
            server.stop();
        } catch (Exception e) {
            LOG.warn("the REST interface did not stop cleanly: {}", e.toString());
        }
    }
}
