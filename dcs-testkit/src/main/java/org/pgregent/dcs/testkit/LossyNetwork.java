package org.pgregent.dcs.testkit;

import java.io.IOException;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;

/**
 * A network that delivers every request, but loses the answer to a write. It works with any protocol: before it passes
 * on an answer, it checks through another connection whether the write has taken effect. Answers are lost only from
 * then on, so any reads that a plug-in makes before the write still succeed. Thread-safe.
 */
public final class LossyNetwork {

    /** How the client experiences the loss. */
    enum Loss {
        SILENCE,
        BROKEN_CONNECTION
    }

    /** The loss of one answer. */
    static final class Fault implements AutoCloseable {
        private final Loss loss;
        private final Callable<Boolean> tookEffect;
        private final CompletableFuture<Boolean> struck = new CompletableFuture<>();
        private final CompletableFuture<Void> closed = new CompletableFuture<>();

        private Fault(Loss loss, Callable<Boolean> tookEffect) {
            this.loss = loss;
            this.tookEffect = tookEffect;
        }

        /** Returns whether an answer was lost. Throws if the check of the write has failed. */
        boolean hasStruck() {
            return struck.getNow(false);
        }

        private boolean applies() {
            try {
                if (closed.isDone() || !tookEffect.call()) {
                    return false;
                }
            } catch (Exception e) {
                struck.completeExceptionally(e);
                return false;
            }
            // Break only the first connection. A plug-in that retries the write then gets an answer, which misleadingly
            // says that the precondition has failed.
            boolean first = struck.complete(true);
            return first || loss == Loss.SILENCE;
        }

        @Override
        public void close() {
            closed.complete(null);
        }
    }

    private final List<TcpProxy> proxies = new CopyOnWriteArrayList<>();
    private volatile Optional<Fault> fault = Optional.empty();

    LossyNetwork() {}

    /** Returns a loopback port that leads through this network to the server on the given loopback port. */
    public int portTo(int serverPort) throws IOException {
        TcpProxy proxy = new TcpProxy(serverPort);
        proxy.checkAnswers(this::awaitDelivery);
        proxies.add(proxy);
        return proxy.port();
    }

    /** Returns whether the answer that the server has just sent is lost. This is for a fixture without TCP. */
    public boolean losesAnswer() {
        return fault.map(Fault::applies).orElse(false);
    }

    /**
     * Returns true to deliver an answer, or false to break the connection. During a fault of the kind SILENCE, it first
     * blocks until the test closes the fault.
     */
    private boolean awaitDelivery() {
        Optional<Fault> current = fault;
        if (current.isEmpty() || !current.get().applies()) {
            return true;
        }
        if (current.get().loss == Loss.BROKEN_CONNECTION) {
            return false;
        }
        current.get().closed.join();
        return true;
    }

    Fault loseAnswer(Loss loss, Callable<Boolean> tookEffect) {
        Fault next = new Fault(loss, tookEffect);
        fault = Optional.of(next);
        return next;
    }

    void close() throws IOException {
        for (TcpProxy proxy : proxies) {
            proxy.close();
        }
    }
}
