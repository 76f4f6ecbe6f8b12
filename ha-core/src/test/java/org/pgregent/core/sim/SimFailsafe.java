package org.pgregent.core.sim;

import java.io.IOException;
import java.time.Duration;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.function.Consumer;
import org.pgregent.core.model.FailsafeMap;
import org.pgregent.core.model.FailsafeView.Answer;
import org.pgregent.core.model.Lsn;
import org.pgregent.core.model.NodeName;
import org.pgregent.core.port.Failsafe;

/**
 * Simulates the {@code POST /failsafe} requests, and the file in which a node saves which primaries it has accepted. A
 * frozen agent responds when it resumes.
 */
final class SimFailsafe extends SimPort implements Failsafe {

    SimFailsafe(SimNode node, SimProcess process) {
        super(node, process);
    }

    @Override
    public void sendToMembers(FailsafeMap members, Call call, Duration timeout, Consumer<Map<String, Answer>> done) {
        requireAlive();
        Round round = new Round(members, call, done);
        round.send();
        process.deliver(timeout.toNanos(), round::send);
        process.deliver(members.apiUrls().isEmpty() ? 1 : 2 * timeout.toNanos(), round::end);
    }

    private final class Round {
        private final Set<String> open;
        private final Call call;
        private final Consumer<Map<String, Answer>> done;
        private final Map<String, Answer> accepted = new TreeMap<>();
        private boolean ended;

        Round(FailsafeMap members, Call call, Consumer<Map<String, Answer>> done) {
            this.open = new TreeSet<>(members.apiUrls().keySet());
            this.call = call;
            this.done = done;
        }

        void send() {
            for (String name : open) {
                SimNode other = cluster.node(name);
                if (cluster.network().open(node.index(), other.index())) {
                    other.process().ifPresent(p -> p.deliver(cluster.network().latency(), () -> arrive(other)));
                }
            }
        }

        private void arrive(SimNode other) {
            Optional<Duration> binds = other.agent().flatMap(agent -> agent.accept(call));
            binds.ifPresent(time -> cluster.failsafe().accepted(other, node, time));
            Optional<Lsn> position = other.agent().flatMap(SimAgent::position);
            if (cluster.network().open(other.index(), node.index())) {
                process.deliver(cluster.network().latency(), () -> {
                    binds.ifPresent(time -> accepted.put(other.name(), new Answer(time, position)));
                    open.remove(other.name());
                    if (open.isEmpty()) {
                        end();
                    }
                });
            }
        }

        void end() {
            if (!ended) {
                ended = true;
                done.accept(new TreeMap<>(accepted));
            }
        }
    }

    @Override
    public Map<NodeName, Duration> loadAccepted() {
        return cluster.failsafe().savedAcceptances.getOrDefault(node.name(), Map.of());
    }

    @Override
    public void saveAccepted(Map<NodeName, Duration> accepted) throws IOException {
        if (node.postgres().diskFull() && !accepted.isEmpty()) {
            throw new IOException("No space left on device");
        }
        cluster.failsafe().savedAcceptances.put(node.name(), accepted);
    }
}
