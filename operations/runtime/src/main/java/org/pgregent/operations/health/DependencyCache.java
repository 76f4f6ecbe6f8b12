package org.pgregent.operations.health;

import java.time.Duration;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import org.pgregent.core.agent.StatusBoard.Cycle;
import org.pgregent.core.model.PostgresView;
import org.pgregent.core.port.PostgresException;
import org.pgregent.host.Deadline;
import org.pgregent.host.ProcessorLoad;
import org.pgregent.pg.observe.Dependencies;
import org.pgregent.pg.observe.Diagnostics;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Caches the server's {@link Dependencies}. Reading them takes long if there are many databases, so it runs in the
 * background, and for only a small share of the time. Thread-safe.
 */
final class DependencyCache {
    private static final Logger LOG = LoggerFactory.getLogger(DependencyCache.class);
    private static final Duration WAIT = Duration.ofMillis(1500);
    private static final Duration AGE_MAX = Duration.ofMinutes(10);

    /** A result is used for this many times as long as it took to read. */
    private static final int REST_FACTOR = 50;

    private final Diagnostics diagnostics;
    private volatile Dependencies known = Dependencies.UNKNOWN;
    private volatile Deadline outdated = Deadline.in(Duration.ZERO);
    private CompletableFuture<Dependencies> reading = CompletableFuture.completedFuture(Dependencies.UNKNOWN);
    private Optional<String> postmaster = Optional.empty();

    DependencyCache(Diagnostics diagnostics) {
        this.diagnostics = diagnostics;
    }

    /** Completes with the previous result if a new one takes too long. */
    synchronized CompletableFuture<Dependencies> get(Optional<Cycle> cycle) {
        Optional<String> running = cycle.filter(last -> !last.cluster().change().isUnderWay())
                .map(last -> last.node().postgres())
                .filter(postgres -> postgres.role().isPresent())
                .flatMap(PostgresView::postmasterId);
        if (running.isEmpty()) {
            return CompletableFuture.completedFuture(Dependencies.UNKNOWN);
        }
        if (reading.isDone() && (outdated.hasPassed() || !running.equals(postmaster))) {
            postmaster = running;
            reading = CompletableFuture.supplyAsync(this::read, BackgroundCheck.THREADS);
        }
        return reading.copy()
                .completeOnTimeout(known, ProcessorLoad.stretch(WAIT).toMillis(), TimeUnit.MILLISECONDS);
    }

    private Dependencies read() {
        long began = System.nanoTime();
        try {
            known = diagnostics.dependencies();
        } catch (PostgresException | InterruptedException e) {
            // Another check reports that the agent cannot query its server.
            LOG.debug("Cannot read the collations and extensions", e);
        }
        outdated = Deadline.in(Duration.ofNanos(System.nanoTime() - began).multipliedBy(REST_FACTOR))
                .atMost(AGE_MAX);
        return known;
    }
}
