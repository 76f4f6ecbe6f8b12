package org.pgregent.launcher.api;

import java.nio.file.Path;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import org.pgregent.core.agent.StatusBoard.Pass;
import org.pgregent.launcher.config.ConfigException;
import org.pgregent.launcher.run.EmbeddedNode;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * An agent within this program: it looks after one PostgreSQL, which runs as processes of its own and needs no root. The store
 * is whichever stands on the class path, such as {@code dcs-zookeeper}. All methods may be called from any thread.
 *
 * <p>The agent logs by SLF4J, takes no signals and never ends the JVM; but its thread keeps the JVM alive until {@link #close}.
 * When the JVM dies without that, PostgreSQL lives on; a primary is stopped by its guard before another node may take over.
 *
 * <p>The same holds after an internal error: the agent ends, {@link #await} returns 1 or throws, and the program should start a new agent.
 * Run the JVM with {@code -Djdk.lang.Process.launchMechanism=FORK}, or it can start no program after its JRE has been updated. From Java 21
 * on, {@code -Dsun.net.inetaddr.stale.ttl=604800} keeps the addresses of the DCS while DNS is away.
 */
public final class PgRegent implements AutoCloseable {

    private static final Logger LOG = LoggerFactory.getLogger(PgRegent.class);

    private static final int PATIENCE_SECONDS = 2;

    private final EmbeddedNode node;
    private final RoleListener listener;
    private final CountDownLatch begun = new CountDownLatch(1);
    private final CompletableFuture<Integer> ended = new CompletableFuture<>();
    private final ExecutorService teller = Executors.newSingleThreadExecutor(task -> {
        Thread thread = new Thread(task, "pgregent-roles");
        thread.setDaemon(true);
        return thread;
    });
    private volatile Role role = Role.NONE;
    private volatile Optional<String> leader = Optional.empty();

    /** What an agent is started with. */
    public static final class Builder {

        private interface Maker {
            EmbeddedNode with(Consumer<Pass> watcher) throws ConfigException;
        }

        private final Maker maker;
        private RoleListener listener = role -> {};

        private Builder(Maker maker) {
            this.maker = maker;
        }

        /** Called for each change from the start on; the role before the first one is {@link Role#NONE}. */
        public Builder onRole(RoleListener heard) {
            listener = heard;
            return this;
        }

        /**
         * Returns as soon as the agent does its work; to make or find a leader takes longer, and so may the store.
         *
         * @throws PgRegentException if the configuration is wrong, or another agent has this node's folder
         */
        public PgRegent start() throws PgRegentException, InterruptedException {
            return new PgRegent(maker, listener).started();
        }
    }

    /** @param configuration a YAML file, or a folder of them; the environment is not looked at */
    public static Builder from(Path configuration) {
        return new Builder(watcher -> EmbeddedNode.of(configuration, watcher));
    }

    /** @param configuration with the keys of the file */
    public static Builder from(Map<String, Object> configuration) {
        return new Builder(watcher -> EmbeddedNode.of(configuration, watcher));
    }

    private PgRegent(Builder.Maker maker, RoleListener listener) throws PgRegentException {
        this.listener = listener;
        try {
            this.node = maker.with(this::look);
        } catch (ConfigException e) {
            throw new PgRegentException(e.problems());
        }
    }

    private PgRegent started() throws PgRegentException, InterruptedException {
        new Thread(this::run, "pgregent").start();
        try {
            begun.await();
        } catch (InterruptedException e) {
            node.stop();
            throw e;
        }
        if (ended.isCompletedExceptionally()) {
            await();
        }
        return this;
    }

    private void run() {
        CompletableFuture<Integer> end = new CompletableFuture<>();
        try {
            end.complete(node.run(begun::countDown));
        } catch (ConfigException | RuntimeException | Error e) {
            end.completeExceptionally(e);
        }
        become(Role.NONE);
        hearOut();
        end.whenComplete((code, failure) -> {
            if (failure == null) {
                ended.complete(code);
            } else {
                ended.completeExceptionally(failure);
            }
        });
        begun.countDown();
    }

    /** The listener has heard all when {@link #close} returns, unless it takes too long, as one that calls that itself. */
    private void hearOut() {
        teller.shutdown();
        try {
            if (!teller.awaitTermination(PATIENCE_SECONDS, TimeUnit.SECONDS)) {
                LOG.warn("the listener for roles is still busy");
            }
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
    }

    private void look(Pass pass) {
        leader = pass.cluster().leader().map(key -> key.name().value());
        boolean leads = pass.cluster()
                .leader()
                .filter(key -> key.name().equals(pass.node().name()))
                .filter(key -> key.leaseId().isEmpty()
                        || key.leaseId().equals(pass.node().lease().id()))
                .isPresent();
        if (pass.node().postgres().isReplica()) {
            become(Role.REPLICA);
        } else {
            boolean writes = (leads || pass.failsafeRight().exists())
                    && pass.node().postgres().isPrimary()
                    && !pass.decision().memory().fencing().mustStop();
            become(writes ? Role.PRIMARY : Role.NONE);
        }
    }

    /** Only by the agent's thread. */
    private void become(Role next) {
        if (next != role) {
            role = next;
            teller.execute(() -> tell(next));
        }
    }

    private void tell(Role next) {
        try {
            listener.onRole(next);
        } catch (RuntimeException e) {
            LOG.error("the listener for roles failed on {}", next, e);
        }
    }

    /** As the last pass of the agent saw it. */
    public Role role() {
        return role;
    }

    /** The name of the node that leads the cluster, as the last pass of the agent saw it. */
    public Optional<String> leader() {
        return leader;
    }

    /** Reads the configuration again; what cannot change while running is named in the log, and so is what is wrong. */
    public void reload() {
        node.reload();
    }

    /**
     * Waits until the agent has ended, by {@link #close} or by itself. Returns 0 if all is in order.
     *
     * @throws PgRegentException if it had to give up, such as when another node has the same name
     */
    public int await() throws PgRegentException, InterruptedException {
        try {
            return ended.get();
        } catch (ExecutionException e) {
            if (e.getCause() instanceof ConfigException refused) {
                throw new PgRegentException(refused.problems());
            }
            throw new IllegalStateException("the agent is broken: " + e.getCause(), e.getCause());
        }
    }

    /**
     * Stops PostgreSQL cleanly, hands leadership over, and returns when all has ended; that may take as long as PostgreSQL takes
     * to stop. While the cluster is paused PostgreSQL goes on. May be called again.
     */
    @Override
    public void close() {
        node.stop();
        try {
            await();
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        } catch (PgRegentException | IllegalStateException e) {
            LOG.warn("the agent had ended before: {}", e.getMessage());
        }
    }
}
