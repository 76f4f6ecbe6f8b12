package org.pgregent;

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
import org.pgregent.core.agent.StatusBoard.Cycle;
import org.pgregent.launcher.config.schema.ConfigException;
import org.pgregent.launcher.run.EmbeddedNode;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * A pgregent agent embedded in the application's JVM. It manages one PostgreSQL server, which runs in separate
 * processes. The JVM must not run as root. The DCS (distributed configuration store) provider, such as
 * {@code dcs-zookeeper}, is found on the class path or in the plug-in directory. All methods are thread-safe.
 *
 * <p>The agent logs through SLF4J, installs no signal handlers and never exits the JVM. Unless it was started from a
 * daemon thread, it keeps the JVM alive until it terminates. If the JVM dies without {@link #close}, PostgreSQL keeps
 * running; a separate guard process kills a primary before another node can take over. The same applies after an
 * internal error: the agent terminates, {@link #await} returns 1 or throws, and the application should start a new
 * agent.
 *
 * <p>Run the JVM with {@code -Djdk.lang.Process.launchMechanism=FORK}; otherwise it cannot start processes after its
 * JRE has been updated on disk. On Java 21 and later, {@code -Dsun.net.inetaddr.stale.ttl=604800} keeps the DCS
 * addresses cached during a DNS outage.
 */
public final class PgRegent implements AutoCloseable {

    private static final Logger LOG = LoggerFactory.getLogger(PgRegent.class);

    private static final int LISTENER_TIMEOUT_SECONDS = 2;

    private final EmbeddedNode node;
    private final RoleListener listener;
    private final CountDownLatch startupDone = new CountDownLatch(1);
    private final CompletableFuture<Integer> exitCode = new CompletableFuture<>();
    private final ExecutorService listenerExecutor = Executors.newSingleThreadExecutor(task -> {
        Thread thread = new Thread(task, "pgregent-roles");
        thread.setDaemon(true);
        return thread;
    });
    private volatile Role role = Role.NONE;
    private volatile Optional<String> leader = Optional.empty();

    /** Configures and starts an agent. Obtain a builder from {@link PgRegent#from(Path)} or {@link PgRegent#from(Map)}. */
    public static final class Builder {

        private interface NodeFactory {
            EmbeddedNode create(Consumer<Cycle> watcher) throws ConfigException;
        }

        private final NodeFactory nodeFactory;
        private RoleListener listener = role -> {};

        private Builder(NodeFactory nodeFactory) {
            this.nodeFactory = nodeFactory;
        }

        /** Sets the listener for role changes, replacing any earlier one. The initial role, {@link Role#NONE}, is not reported. */
        public Builder onRole(RoleListener roleListener) {
            listener = roleListener;
            return this;
        }

        /**
         * Reads the configuration, locks the state directory and starts the agent. Does not wait for the DCS,
         * PostgreSQL or a leader; {@link PgRegent#await} reports failures that occur later.
         *
         * @throws PgRegentException if the configuration is invalid, the JVM runs as root, or the state directory is
         *     unusable or locked by another agent
         * @throws InterruptedException if the calling thread is interrupted; the agent then shuts down
         */
        public PgRegent start() throws PgRegentException, InterruptedException {
            return new PgRegent(nodeFactory, listener).startAndWait();
        }
    }

    /** Returns a builder for a YAML file, or a directory of YAML files. {@code PATRONI_*} environment variables are ignored. */
    public static Builder from(Path configuration) {
        return new Builder(watcher -> EmbeddedNode.of(configuration, watcher));
    }

    /**
     * Returns a builder for a nested map with the same structure as the YAML file. The map is read at startup and again
     * by each {@link #reload}. {@code PATRONI_*} environment variables are ignored.
     */
    public static Builder from(Map<String, Object> configuration) {
        return new Builder(watcher -> EmbeddedNode.of(configuration, watcher));
    }

    private PgRegent(Builder.NodeFactory nodeFactory, RoleListener listener) throws PgRegentException {
        this.listener = listener;
        try {
            this.node = nodeFactory.create(this::updateFromCycle);
        } catch (ConfigException e) {
            throw new PgRegentException(e.problems());
        }
    }

    private PgRegent startAndWait() throws PgRegentException, InterruptedException {
        new Thread(this::run, "pgregent").start();
        try {
            startupDone.await();
        } catch (InterruptedException e) {
            node.stop();
            throw e;
        }
        if (exitCode.isCompletedExceptionally()) {
            await();
        }
        return this;
    }

    private void run() {
        CompletableFuture<Integer> result = new CompletableFuture<>();
        try {
            result.complete(node.run(startupDone::countDown));
        } catch (ConfigException | RuntimeException | Error e) {
            result.completeExceptionally(e);
        }
        setRole(Role.NONE);
        awaitListener();
        result.whenComplete((code, failure) -> {
            if (failure == null) {
                exitCode.complete(code);
            } else {
                exitCode.completeExceptionally(failure);
            }
        });
        startupDone.countDown();
    }

    /** Waits up to 2 s for pending listener calls. The limit avoids a deadlock if the listener calls {@link #close}. */
    private void awaitListener() {
        listenerExecutor.shutdown();
        try {
            if (!listenerExecutor.awaitTermination(LISTENER_TIMEOUT_SECONDS, TimeUnit.SECONDS)) {
                LOG.warn(
                        "The role listener is still busy after {} s; shutting down without waiting for it",
                        LISTENER_TIMEOUT_SECONDS);
            }
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
    }

    private void updateFromCycle(Cycle cycle) {
        leader = cycle.cluster().leader().map(key -> key.name().value());
        boolean holdsLeaderKey = cycle.cluster()
                .leader()
                .filter(key -> key.name().equals(cycle.node().name()))
                .filter(key -> key.leaseId().isEmpty()
                        || key.leaseId().equals(cycle.node().lease().id()))
                .isPresent();
        if (cycle.node().postgres().isReplica()) {
            setRole(Role.REPLICA);
        } else {
            boolean acceptsWrites = (holdsLeaderKey || cycle.failsafeRight().exists())
                    && cycle.node().postgres().isPrimary()
                    && !cycle.decision().memory().fencing().mustStop();
            setRole(acceptsWrites ? Role.PRIMARY : Role.NONE);
        }
    }

    /** Records the role and notifies the listener if it changed. Only the agent thread calls this method. */
    private void setRole(Role next) {
        if (next != role) {
            role = next;
            listenerExecutor.execute(() -> notifyListener(next));
        }
    }

    private void notifyListener(Role next) {
        try {
            listener.onRole(next);
        } catch (RuntimeException e) {
            LOG.error("The role listener threw an exception for role {}", next, e);
        }
    }

    /** Returns this node's role as of the last HA cycle, or {@link Role#NONE} before the first cycle and after termination. */
    public Role role() {
        return role;
    }

    /** Returns the name of the cluster's leader as of the last HA cycle, or empty if no leader is known. */
    public Optional<String> leader() {
        return leader;
    }

    /**
     * Reloads the configuration in the calling thread. An invalid configuration is rejected as a whole; the errors are
     * logged, not thrown. Changed keys that require a restart of the agent are logged and keep their old values.
     */
    public void reload() {
        node.reload();
    }

    /**
     * Waits until the agent has terminated, whether through {@link #close} or on its own.
     *
     * @return the exit code, which is 0 after a clean shutdown
     * @throws PgRegentException if the agent could not complete its startup, for example because another running node
     *     has the same name
     * @throws IllegalStateException if an unexpected exception terminated the agent
     */
    public int await() throws PgRegentException, InterruptedException {
        try {
            return exitCode.get();
        } catch (ExecutionException e) {
            if (e.getCause() instanceof ConfigException refused) {
                throw new PgRegentException(refused.problems());
            }
            throw new IllegalStateException(
                    "the agent terminated with an internal error: " + e.getCause(), e.getCause());
        }
    }

    /**
     * Stops PostgreSQL cleanly, releases the leader key if this node holds it, and waits until the agent has
     * terminated. This can take as long as the PostgreSQL shutdown. In maintenance mode (pause), PostgreSQL keeps
     * running.
     *
     * <p>This method is idempotent and logs failures instead of throwing them. If the calling thread is interrupted,
     * the method returns early with the interrupt status set, and the shutdown continues.
     */
    @Override
    public void close() {
        node.stop();
        try {
            await();
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        } catch (PgRegentException | IllegalStateException e) {
            LOG.warn("The agent did not shut down cleanly: {}", e.getMessage());
        }
    }
}
