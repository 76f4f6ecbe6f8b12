package org.pgregent.rest;

import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import org.pgregent.core.agent.StatusBoard;
import org.pgregent.core.cluster.ClusterLayout;
import org.pgregent.core.decide.Action;
import org.pgregent.core.model.ClusterView;
import org.pgregent.core.model.FailoverRequest;
import org.pgregent.core.model.PeerAnswers.PeerAnswer;
import org.pgregent.core.port.Clock;
import org.pgregent.core.port.Peers;
import org.pgregent.core.port.Peers.Peer;
import org.pgregent.dcs.spi.Dcs;
import org.pgregent.dcs.spi.DcsException;
import org.pgregent.dcs.spi.Expect;
import org.pgregent.dcs.spi.Version;
import org.pgregent.dcs.spi.WriteResult;
import org.pgregent.host.ProcessorLoad;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

public final class DcsClusterOperations implements ClusterOperations {

    private static final Logger LOG = LoggerFactory.getLogger(DcsClusterOperations.class);

    private static final Duration QUERY_TIMEOUT = Duration.ofSeconds(2);

    private final Dcs dcs;
    private final ClusterLayout layout;
    private final Peers peers;
    private final Clock clock;
    private final StatusBoard board;
    private final Runnable waker;

    public DcsClusterOperations(
            Dcs dcs, ClusterLayout layout, Peers peers, Clock clock, StatusBoard board, Runnable waker) {
        this.dcs = dcs;
        this.layout = layout;
        this.peers = peers;
        this.clock = clock;
        this.board = board;
        this.waker = waker;
    }

    @Override
    public Optional<ClusterView> read() {
        try {
            long before = clock.monotonicNanos();
            return Optional.of(layout.parse(dcs.readAll(layout.base(), board.retryTimeout()), before));
        } catch (DcsException e) {
            LOG.info("Could not read the DCS for a switchover or failover request: {}", e.getMessage());
            return Optional.empty();
        }
    }

    @Override
    public boolean writeFailoverRequest(FailoverRequest request) {
        return write(request, Expect.anything()) == Outcome.WRITTEN;
    }

    @Override
    public Outcome cancel(String seenVersion) {
        return write(FailoverRequest.NONE, Expect.at(new Version(seenVersion)));
    }

    private Outcome write(FailoverRequest request, Expect expect) {
        try {
            WriteResult result = dcs.put(
                    layout.failover(), layout.renderFailover(request), expect, Optional.empty(), board.retryTimeout());
            return result.written() ? Outcome.WRITTEN : Outcome.CHANGED_MEANWHILE;
        } catch (DcsException e) {
            LOG.warn("Could not write the /failover key; answering the REST request with 503: {}", e.getMessage());
            return Outcome.FAILED;
        }
    }

    @Override
    public List<PeerAnswer> queryMembers(List<Peer> members) {
        CompletableFuture<List<PeerAnswer>> answers = new CompletableFuture<>();
        Duration timeout = ProcessorLoad.stretch(QUERY_TIMEOUT);
        peers.query(members, timeout, answers::complete);
        try {
            return answers.get(timeout.multipliedBy(2).toMillis(), TimeUnit.MILLISECONDS);
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        } catch (ExecutionException | TimeoutException failure) {
            LOG.info(
                    "Could not query the switchover or failover candidates; treating them as unreachable: {}",
                    failure.toString());
        }
        return members.stream()
                .map(member -> PeerAnswer.unreachable(member.name()))
                .toList();
    }

    @Override
    public Optional<String> refusalSince(Instant requested) {
        return board.changes().stream()
                .filter(change -> !change.wall().isBefore(requested))
                .filter(change -> change.action().equals(Action.ClearFailover.class.getSimpleName()))
                .map(StatusBoard.Change::because)
                .findFirst();
    }

    @Override
    public void wake() {
        waker.run();
    }

    @Override
    public Instant wall() {
        return clock.wall();
    }

    @Override
    public void sleep(Duration time) throws InterruptedException {
        TimeUnit.MILLISECONDS.sleep(time.toMillis());
    }
}
