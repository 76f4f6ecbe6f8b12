package org.pgregent.core.sim;

import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.function.Consumer;
import org.pgregent.core.model.PeerAnswers.PeerAnswer;
import org.pgregent.core.model.Role;
import org.pgregent.core.model.Timeline;
import org.pgregent.core.port.Peers;
import org.pgregent.core.sim.PgServer.State;

/** Simulates the REST APIs of the other agents. A running agent responds with the current state of its PostgreSQL. */
final class SimPeers extends SimPort implements Peers {

    SimPeers(SimNode node, SimProcess process) {
        super(node, process);
    }

    private static final class PendingQuery {
        private final List<PeerAnswer> answers = new ArrayList<>();
        private int missing;
        private boolean closed;
    }

    @Override
    public void query(List<Peer> peers, Duration timeout, Consumer<List<PeerAnswer>> done) {
        requireAlive();
        PendingQuery pending = new PendingQuery();
        pending.missing = peers.size();
        for (Peer peer : peers) {
            pending.answers.add(PeerAnswer.unreachable(peer.name()));
        }
        for (int i = 0; i < peers.size(); i++) {
            int index = i;
            SimNode other = cluster.node(peers.get(i).name().value());
            if (cluster.network().open(node.index(), other.index())) {
                scheduler.after(cluster.network().latency(), () -> arrive(other, index, pending, done));
            }
        }
        process.deliver(peers.isEmpty() ? 1 : timeout.toNanos(), () -> finish(pending, done));
    }

    private void arrive(SimNode other, int index, PendingQuery pending, Consumer<List<PeerAnswer>> done) {
        if (other.isFrozen()) {
            other.whenThawed(() -> arrive(other, index, pending, done));
            return;
        }
        if (!other.isAgentResponsive()) {
            return;
        }
        PeerAnswer answer = answerOf(other);
        cluster.failsafe().answered(node, answer);
        if (cluster.network().open(other.index(), node.index())) {
            process.deliver(cluster.network().latency(), () -> {
                pending.answers.set(index, answer);
                if (--pending.missing == 0) {
                    finish(pending, done);
                }
            });
        }
    }

    private void finish(PendingQuery pending, Consumer<List<PeerAnswer>> done) {
        if (!pending.closed) {
            pending.closed = true;
            done.accept(List.copyOf(pending.answers));
        }
    }

    private static PeerAnswer answerOf(SimNode other) {
        PgServer pg = other.postgres();
        if (pg.state == State.STOPPED) {
            return PeerAnswer.down(other.localName());
        }
        // As in the real HTTP client, a response without a WAL position counts as no response.
        if (pg.role.isEmpty() || !pg.reportsPosition()) {
            return PeerAnswer.unreachable(other.localName());
        }
        return new PeerAnswer(
                other.localName(),
                true,
                pg.role.equals(Optional.of(Role.PRIMARY)),
                Optional.of(pg.sync.reportedPosition()),
                Optional.of(new Timeline(pg.wal.branch().timeline())),
                other.agent().flatMap(SimAgent::tags).orElse(other.tags()),
                pg.isUnreadable()
                        || other.agent().map(SimAgent::isOutsideFailsafe).orElse(false),
                false,
                pg.sync.view(false).abstains());
    }
}
