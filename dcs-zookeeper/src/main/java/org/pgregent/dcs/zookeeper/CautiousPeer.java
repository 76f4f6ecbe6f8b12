package org.pgregent.dcs.zookeeper;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.lang.invoke.MethodHandles;
import java.lang.invoke.VarHandle;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.time.Instant;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import javax.security.sasl.SaslException;
import org.apache.zookeeper.common.X509Exception;
import org.apache.zookeeper.server.persistence.FileTxnSnapLog;
import org.apache.zookeeper.server.quorum.Leader;
import org.apache.zookeeper.server.quorum.QuorumCnxManager;
import org.apache.zookeeper.server.quorum.QuorumCnxManager.Message;
import org.apache.zookeeper.server.quorum.QuorumPeer;
import org.apache.zookeeper.server.quorum.auth.NullQuorumAuthLearner;
import org.apache.zookeeper.server.quorum.auth.NullQuorumAuthServer;
import org.apache.zookeeper.server.quorum.auth.QuorumAuthLearner;
import org.apache.zookeeper.server.quorum.auth.QuorumAuthServer;
import org.apache.zookeeper.server.quorum.auth.SaslQuorumAuthLearner;
import org.apache.zookeeper.server.quorum.auth.SaslQuorumAuthServer;
import org.apache.zookeeper.server.quorum.flexible.QuorumVerifier;

/**
 * A ZooKeeper server that does not vote while it is empty, unless all servers are. Example: the last writes are on servers 1 and 3,
 * server 1 is down, and server 3 loses its disk. If server 3 voted, it would complete a majority with server 2, and those writes would
 * be forgotten.
 *
 * <p>A server is empty until it has copied the data of a leader, or has founded the quorum: ZooKeeper then sets its epoch, which was 0. An
 * empty server may follow a leader that the others have elected, so only the votes of servers without a leader are withheld from it.
 */
final class CautiousPeer extends QuorumPeer {

    // A vote is laid out thus: int state, long leader, long zxid, and more.
    private static final int LOOKING = 0;
    private static final int ZXID = Integer.BYTES + Long.BYTES;
    private static final VarHandle SENDER = field("sid", long.class);
    private static final VarHandle CONTENT = field("buffer", ByteBuffer.class);

    /** An epoch has 31 bits: counted in seconds from here, they last until 2088. */
    private static final Instant EPOCH_0 = Instant.parse("2020-01-01T00:00:00Z");

    /**
     * Why an empty server does not vote.
     *
     * @param withData servers that have data, whether they still run or not
     * @param silent servers that do not answer
     */
    record Doubt(Set<Long> withData, Set<Long> silent) {}

    private final EmbeddedSettings settings;
    private final boolean mayFound;

    /** The last one of each server, this one's among them. Also the lock for what follows. */
    private final Map<Long, Message> withheld = new TreeMap<>();

    private boolean allowed;

    /**
     * @param mayFound nothing tells of a quorum yet. A server that reconnects repeats the last vote that it sent, and that may be from the
     *     first start: it must not make an empty server believe that all others are empty, too.
     */
    CautiousPeer(EmbeddedSettings settings, boolean mayFound) throws SaslException {
        this.settings = settings;
        this.mayFound = mayFound;
    }

    /** ZooKeeper's own would be the same, but for the votes that are withheld. */
    @Override
    public QuorumCnxManager createCnxnManager() {
        boolean login = settings.peerPassword().isPresent();
        QuorumAuthServer server;
        QuorumAuthLearner learner;
        try {
            server = login ? new SaslQuorumAuthServer(true, QuorumLogin.SERVER, Set.of()) : new NullQuorumAuthServer();
            learner = login
                    ? new SaslQuorumAuthLearner(true, quorumServicePrincipal, QuorumLogin.LEARNER)
                    : new NullQuorumAuthLearner();
        } catch (SaslException e) {
            throw new UncheckedIOException(e);
        }
        int timeout = getTickTime() * getSyncLimit();
        return new QuorumCnxManager(
                this,
                getMyId(),
                getView(),
                server,
                learner,
                timeout,
                getQuorumListenOnAllIPs(),
                quorumCnxnThreadsSize,
                login) {
            @Override
            public void addToRecvQueue(Message message) {
                if (!withholds(message)) {
                    super.addToRecvQueue(message);
                }
            }
        };
    }

    private boolean withholds(Message message) {
        synchronized (withheld) {
            if (mayVote() || content(message).getInt(0) != LOOKING) {
                return false;
            }
            withheld.put((long) SENDER.get(message), message);
            if (mayFound
                    && doubt().filter(doubt ->
                                    doubt.withData().isEmpty() && doubt.silent().isEmpty())
                            .isPresent()) {
                vote();
            }
            return true;
        }
    }

    private boolean mayVote() {
        try {
            return allowed || getLearnerType() == LearnerType.OBSERVER || getCurrentEpoch() > 0;
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    /** Empty if this server votes, has a leader or soon will, as most servers have data; or if it has not begun to look for one. */
    Optional<Doubt> doubt() {
        synchronized (withheld) {
            if (withheld.isEmpty() || getPeerState() != ServerState.LOOKING || mayVote()) {
                return Optional.empty();
            }
            QuorumVerifier voters = getQuorumVerifier();
            Set<Long> withData = new TreeSet<>();
            withheld.forEach((server, vote) -> {
                if (content(vote).getLong(ZXID) > 0) {
                    withData.add(server);
                }
            });
            Set<Long> silent = new TreeSet<>();
            Set<Long> full = new TreeSet<>();
            for (long server : voters.getVotingMembers().keySet()) {
                boolean answers = withheld.containsKey(server)
                        && (server == getMyId() || getQuorumCnxManager().connectedToPeer(server));
                if (!answers) {
                    silent.add(server);
                } else if (withData.contains(server)) {
                    full.add(server);
                }
            }
            return voters.containsQuorum(full) ? Optional.empty() : Optional.of(new Doubt(withData, silent));
        }
    }

    /** From now on it votes, beginning with what it was told so far. */
    private void vote() {
        synchronized (withheld) {
            allowed = true;
            withheld.values().forEach(getQuorumCnxManager()::addToRecvQueue);
            withheld.clear();
        }
    }

    /** Votes although others may have data. */
    void voteWithoutData() {
        try {
            raiseEpoch();
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
        vote();
    }

    @Override
    protected Leader makeLeader(FileTxnSnapLog data) throws IOException, X509Exception {
        if (getCurrentEpoch() == 0) {
            raiseEpoch();
        }
        return super.makeLeader(data);
    }

    /**
     * The next epoch will be higher than any before, whatever servers with lost or old data had agreed on. Example: servers 1 and 2 lost
     * their disks and found a new quorum, and server 3 returns with the former data. If it had the higher epoch, it would lead, and all that was
     * written since would be forgotten.
     */
    private void raiseEpoch() throws IOException {
        setAcceptedEpoch(Math.max(
                getAcceptedEpoch(), Duration.between(EPOCH_0, Instant.now()).toSeconds()));
    }

    private static ByteBuffer content(Message message) {
        return (ByteBuffer) CONTENT.get(message);
    }

    /** ZooKeeper lets a message be intercepted, but not be read. */
    private static VarHandle field(String name, Class<?> type) {
        try {
            return MethodHandles.privateLookupIn(Message.class, MethodHandles.lookup())
                    .findVarHandle(Message.class, name, type);
        } catch (ReflectiveOperationException e) {
            throw new IllegalStateException("this version of ZooKeeper keeps its votes in another way", e);
        }
    }
}
