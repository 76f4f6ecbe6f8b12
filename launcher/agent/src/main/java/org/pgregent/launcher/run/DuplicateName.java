package org.pgregent.launcher.run;

import java.time.Duration;
import java.util.Optional;
import java.util.function.BooleanSupplier;
import org.pgregent.core.cluster.ClusterLayout;
import org.pgregent.core.model.ClusterView;
import org.pgregent.core.model.MemberView;
import org.pgregent.core.model.NodeName;
import org.pgregent.dcs.spi.Dcs;
import org.pgregent.dcs.spi.DcsException;
import org.pgregent.dcs.spi.DcsRefusedException;
import org.pgregent.launcher.config.ConfigException;
import org.pgregent.launcher.rest.HttpPeers;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import org.slf4j.Marker;
import org.slf4j.MarkerFactory;

/** Waits for the store at the start, and finds out whether another agent lives under this node's name. */
final class DuplicateName {

    private static final Logger LOG = LoggerFactory.getLogger(DuplicateName.class);

    /** The log shows lines with this marker under Python's level CRITICAL. */
    private static final Marker CRITICAL = MarkerFactory.getMarker("critical");

    private static final Duration RETRY = Duration.ofSeconds(1);
    private static final Duration SAY_AGAIN = Duration.ofSeconds(5);

    private final String store;
    private final Dcs dcs;
    private final Duration retryTimeout;
    private final ClusterLayout layout;
    private final NodeName name;
    private final HttpPeers peers;
    private final Waker waker;

    /**
     * @param store its kind, for the log
     * @param waker ends the wait between two tries, such as on a signal
     */
    DuplicateName(
            String store,
            Dcs dcs,
            Duration retryTimeout,
            ClusterLayout layout,
            NodeName name,
            HttpPeers peers,
            Waker waker) {
        this.store = store;
        this.dcs = dcs;
        this.retryTimeout = retryTimeout;
        this.layout = layout;
        this.name = name;
        this.peers = peers;
        this.waker = waker;
    }

    /** The agent's work while it waits for the DCS. */
    interface Outage {
        /** Before each request, which may take long to fail. */
        default void mayLast() throws ConfigException {}

        /** After each request that failed. */
        default void continues() throws InterruptedException {}

        /** Before the address in the DCS is probed, so that this agent does not answer there itself. */
        default void ended() {}
    }

    /**
     * Returns once the store was read, or {@code cancelled} says so.
     *
     * @throws ConfigException if the name is taken, or the store refuses us for good
     */
    void check(BooleanSupplier cancelled, Outage outage) throws ConfigException, InterruptedException {
        String said = "";
        long waitingSaid = System.nanoTime() - SAY_AGAIN.toNanos();
        while (!cancelled.getAsBoolean()) {
            outage.mayLast();
            try {
                ClusterView cluster = read();
                outage.ended();
                Optional<String> taken = namesake(cluster);
                if (taken.isPresent()) {
                    LOG.atError()
                            .addMarker(CRITICAL)
                            .log("Can't start; there is already a node named '{}' running", name);
                    throw new ConfigException("name '" + name + "' belongs to the agent at " + taken.get()
                            + ": give this node another name, or stop that agent first");
                }
                return;
            } catch (DcsRefusedException e) {
                throw new ConfigException(e.getMessage());
            } catch (DcsException e) {
                if (!e.getMessage().equals(said)) {
                    LOG.warn("Can not get cluster from dcs: {}", e.getMessage());
                }
                said = e.getMessage();
                if (System.nanoTime() - waitingSaid >= SAY_AGAIN.toNanos()) {
                    LOG.info("waiting on {}", store);
                    waitingSaid = System.nanoTime();
                }
                outage.continues();
                waker.await(RETRY);
            }
        }
    }

    /**
     * The address of a living agent with this name. In Kubernetes a member's address may have gone to another pod. And a pod that is deleted
     * by force loses its member key while its agent may run on; then only the failsafe key has its address.
     */
    private Optional<String> namesake(ClusterView cluster) {
        Optional<String> published = cluster.member(name).flatMap(MemberView::apiUrl);
        return published
                .or(() -> Optional.ofNullable(cluster.failsafeMap().apiUrls().get(name.value())))
                .filter(peers::isThere)
                .filter(url -> peers.nameAt(url).map(name.value()::equals).orElse(published.isPresent()));
    }

    private ClusterView read() throws DcsException {
        return layout.parse(dcs.readAll(layout.base(), retryTimeout), System.nanoTime());
    }
}
