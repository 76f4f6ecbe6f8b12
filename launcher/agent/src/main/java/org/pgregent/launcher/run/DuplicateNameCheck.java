package org.pgregent.launcher.run;

import java.time.Duration;
import java.util.Optional;
import java.util.function.BooleanSupplier;
import org.pgregent.config.schema.ConfigException;
import org.pgregent.core.cluster.ClusterLayout;
import org.pgregent.core.model.ClusterView;
import org.pgregent.core.model.MemberView;
import org.pgregent.core.model.NodeName;
import org.pgregent.dcs.spi.Dcs;
import org.pgregent.dcs.spi.DcsException;
import org.pgregent.dcs.spi.DcsRefusedException;
import org.pgregent.rest.client.HttpPeers;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import org.slf4j.Marker;
import org.slf4j.MarkerFactory;

/** Waits for the DCS at startup and checks whether another running agent uses this node's name. */
final class DuplicateNameCheck {

    private static final Logger LOG = LoggerFactory.getLogger(DuplicateNameCheck.class);

    /** Log lines with this marker are printed with Python's level CRITICAL. */
    private static final Marker CRITICAL = MarkerFactory.getMarker("critical");

    private static final Duration RETRY = Duration.ofSeconds(1);
    private static final Duration LOG_INTERVAL = Duration.ofSeconds(5);

    private final String dcsType;
    private final Dcs dcs;
    private final Duration retryTimeout;
    private final ClusterLayout layout;
    private final NodeName name;
    private final HttpPeers peers;
    private final Waker waker;

    DuplicateNameCheck(
            String dcsType,
            Dcs dcs,
            Duration retryTimeout,
            ClusterLayout layout,
            NodeName name,
            HttpPeers peers,
            Waker waker) {
        this.dcsType = dcsType;
        this.dcs = dcs;
        this.retryTimeout = retryTimeout;
        this.layout = layout;
        this.name = name;
        this.peers = peers;
        this.waker = waker;
    }

    /** Callbacks for the work that the agent must do while it waits for the DCS. */
    interface Outage {
        /** Called before each DCS request, which may block for a long time before it fails. */
        default void beforeRequest() throws ConfigException {}

        default void afterFailure() throws ConfigException, InterruptedException {}

        /**
         * Called after the DCS was read. Must close the REST port, or this agent would detect itself as a duplicate.
         */
        default void afterSuccess() {}
    }

    /** Retries until the DCS is read. Throws if the name is in use or the DCS permanently refuses the request. */
    void check(BooleanSupplier cancelled, Outage outage) throws ConfigException, InterruptedException {
        String lastError = "";
        long lastLoggedAt = System.nanoTime() - LOG_INTERVAL.toNanos();
        while (!cancelled.getAsBoolean()) {
            outage.beforeRequest();
            try {
                ClusterView cluster = read();
                outage.afterSuccess();
                Optional<String> taken = findAgentWithSameName(cluster);
                if (taken.isPresent()) {
                    LOG.atError()
                            .addMarker(CRITICAL)
                            .log("Can't start; there is already a node named '{}' running", name);
                    throw new ConfigException("name '" + name + "' is already used by the agent at " + taken.get()
                            + ": give this node another name, or stop that agent first");
                }
                return;
            } catch (DcsRefusedException e) {
                throw new ConfigException(e.getMessage());
            } catch (DcsException e) {
                if (!e.getMessage().equals(lastError)) {
                    LOG.warn("Can not get cluster from dcs: {}", e.getMessage());
                }
                lastError = e.getMessage();
                if (System.nanoTime() - lastLoggedAt >= LOG_INTERVAL.toNanos()) {
                    LOG.info("waiting on {}", dcsType);
                    lastLoggedAt = System.nanoTime();
                }
                outage.afterFailure();
                waker.await(RETRY);
            }
        }
    }

    /**
     * Returns the API URL of a running agent with this node's name, if any. The URL comes from the member key or else
     * from the /failsafe key, because a force-deleted pod loses its member key while its agent may still run. The agent
     * there must confirm the name, because Kubernetes may have given the address to another pod.
     */
    private Optional<String> findAgentWithSameName(ClusterView cluster) {
        Optional<String> published = cluster.member(name).flatMap(MemberView::apiUrl);
        return published
                .or(() -> Optional.ofNullable(cluster.failsafeMap().apiUrls().get(name.value())))
                .filter(peers::isListening)
                .filter(url -> peers.nameAt(url).map(name.value()::equals).orElse(published.isPresent()));
    }

    private ClusterView read() throws DcsException {
        return layout.parse(dcs.readAll(layout.base(), retryTimeout), System.nanoTime());
    }
}
