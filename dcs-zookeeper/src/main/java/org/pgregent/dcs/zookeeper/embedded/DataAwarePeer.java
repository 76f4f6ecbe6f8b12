package org.pgregent.dcs.zookeeper.embedded;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.time.Duration;
import java.time.Instant;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.function.Consumer;
import java.util.stream.Collectors;
import javax.security.sasl.SaslException;
import org.apache.zookeeper.common.X509Exception;
import org.apache.zookeeper.server.ServerCnxnFactory;
import org.apache.zookeeper.server.ZKDatabase;
import org.apache.zookeeper.server.ZooKeeperServer;
import org.apache.zookeeper.server.persistence.FileTxnSnapLog;
import org.apache.zookeeper.server.quorum.Leader;
import org.apache.zookeeper.server.quorum.LeaderZooKeeperServer;
import org.apache.zookeeper.server.quorum.MultipleAddresses;
import org.apache.zookeeper.server.quorum.QuorumCnxManager;
import org.apache.zookeeper.server.quorum.QuorumCnxManager.Message;
import org.apache.zookeeper.server.quorum.QuorumPeer;
import org.apache.zookeeper.server.quorum.UnifiedServerSocket;
import org.apache.zookeeper.server.quorum.auth.NullQuorumAuthLearner;
import org.apache.zookeeper.server.quorum.auth.NullQuorumAuthServer;
import org.apache.zookeeper.server.quorum.auth.QuorumAuthLearner;
import org.apache.zookeeper.server.quorum.auth.SaslQuorumAuthLearner;
import org.apache.zookeeper.server.quorum.flexible.QuorumVerifier;
import org.pgregent.host.net.Handshakes;

/**
 * A ZooKeeper server that does not vote while it has no data (epoch 0), unless no server has any. Example: the last
 * writes are on servers 1 and 3, 1 is down, and 3 loses its disk. If 3 voted, it would form a majority with 2, and
 * those writes would be lost. To keep it from voting, this class withholds the incoming votes of servers that are still
 * looking for a leader. Other votes are delivered, so the server can follow a leader that is already elected.
 */
final class DataAwarePeer extends QuorumPeer {

    // A vote message starts with: int state, long leader, long zxid.
    private static final int LOOKING = 0;
    private static final int ZXID = Integer.BYTES + Long.BYTES;

    /** The time in which a connection must authenticate. A TLS handshake can take seconds on a busy machine. */
    private static final Duration HANDSHAKE_MAX = Duration.ofSeconds(10);

    /** A new ensemble's epoch (leader term) is the number of seconds since this time; 31 bits last until 2088. */
    private static final Instant EPOCH_0 = Instant.parse("2020-01-01T00:00:00Z");

    /** Why an empty server does not vote: the IDs of the servers known to have data, and of those not responding. */
    record Abstention(Set<Long> withData, Set<Long> unreachable) {}

    private final EmbeddedSettings settings;
    private final boolean mayBootstrap;
    private final Consumer<String> onFailure;

    /** Empty if the servers have no secret, which is allowed only on the loopback interface. */
    private final Optional<PeerPortGate> gate;

    private volatile Optional<ServerCnxnFactory> clientPort = Optional.empty();
    private volatile Optional<ReplicationPort> replicationPort = Optional.empty();
    private volatile boolean creatingLeader;
    private volatile Set<InetAddress> addresses = Set.of();

    /**
     * The latest election vote from each server (this one too) that is held back while this server has no data. This
     * map is also the lock for {@link #allowed}.
     */
    private final Map<Long, Message> withheld = new TreeMap<>();

    private boolean allowed;

    /**
     * {@code mayBootstrap} lets this server create a new ensemble if all votes come from servers without data. It must
     * be false if there is any sign of an existing ensemble, because votes can be stale: a reconnecting server resends
     * its last vote, which may date from its first start, when it had no data.
     */
    DataAwarePeer(EmbeddedSettings settings, boolean mayBootstrap, Consumer<String> onFailure) throws SaslException {
        this.onFailure = onFailure;
        this.settings = settings;
        this.mayBootstrap = mayBootstrap;
        this.gate = settings.secret().isPresent()
                ? Optional.of(new PeerPortGate(HANDSHAKE_MAX, () -> addresses))
                : Optional.empty();
    }

    /**
     * Binds the replication port, and then starts the server. Without that port the server could win an election but
     * not lead, so the start fails if the port cannot be bound.
     */
    @Override
    public synchronized void start() {
        try {
            // A server that is not in the server list has no address to bind. ZooKeeper refuses to start it below.
            if (getView().containsKey(getMyId())) {
                holdReplicationPort();
            }
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
        super.start();
    }

    /** Returns the bound port. It is bound again only if this server's address has changed. */
    private ReplicationPort holdReplicationPort() throws IOException {
        InetSocketAddress configured = super.getQuorumAddress().getOne();
        InetSocketAddress address = new InetSocketAddress(configured.getHostString(), configured.getPort());
        Optional<ReplicationPort> held = replicationPort;
        if (held.isPresent() && held.get().listensOn(address)) {
            return held.get();
        }
        held.ifPresent(ReplicationPort::close);
        ReplicationPort port = new ReplicationPort(
                isSslQuorum() ? new UnifiedServerSocket(ZooKeeperInternals.tls(this), false) : new ServerSocket(),
                new Handshakes(HANDSHAKE_MAX, () -> addresses),
                gate.isPresent() ? gate.get()::authenticateFollower : anyone -> {},
                ReplicationPort.EARLY_MAX);
        replicationPort = Optional.of(port);
        try {
            port.bind(address);
        } catch (IOException e) {
            onFailure.accept(String.valueOf(e.getMessage()));
            throw e;
        }
        if (!isRunning()) {
            // A concurrent shutdown may have missed this port.
            port.close();
        }
        return port;
    }

    /**
     * Returns this server's replication address, but with port 0 (any free port) while a {@link Leader} is created.
     * That constructor always binds the address, and the real port is already bound.
     */
    @Override
    public MultipleAddresses getQuorumAddress() {
        if (creatingLeader && equals(Thread.currentThread())) {
            return new MultipleAddresses(
                    new InetSocketAddress(replicationPort.orElseThrow().host().getHostAddress(), 0));
        }
        return super.getQuorumAddress();
    }

    @Override
    public void shutdown() {
        try {
            // ZooKeeper cannot shut down a server that has no database yet.
            if (getZkDb() != null) {
                super.shutdown();
            }
        } finally {
            replicationPort.ifPresent(ReplicationPort::close);
        }
    }

    @Override
    public void setTxnFactory(FileTxnSnapLog usual) {
        try {
            usual.close();
            super.setTxnFactory(new DurableSnapshots(
                    usual.getDataLogDir().getParentFile(), usual.getSnapDir().getParentFile()));
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    @Override
    public void setCnxnFactory(ServerCnxnFactory factory) {
        super.setCnxnFactory(gated(factory));
    }

    @Override
    public void setSecureCnxnFactory(ServerCnxnFactory factory) {
        super.setSecureCnxnFactory(gated(factory));
    }

    @Override
    public void setZKDatabase(ZKDatabase plain) {
        super.setZKDatabase(new LeaseAwareDatabase(getTxnFactory(), System::nanoTime));
    }

    /**
     * Installs the {@link ClientPortGate} if the servers have a secret. ZooKeeper has one factory for TLS and one for
     * plain connections, and passes null for the unused one.
     */
    private ServerCnxnFactory gated(ServerCnxnFactory factory) {
        if (factory == null) {
            return null;
        }
        clientPort = Optional.of(factory);
        try {
            if (gate.isPresent()) {
                ClientPortGate.install(factory, settings, new Handshakes(HANDSHAKE_MAX, () -> addresses));
            }
            return factory;
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    /**
     * Caches the servers' IP addresses. The threads that authenticate new connections need them, and must not wait for
     * ZooKeeper's locks or for DNS.
     */
    void noteAddresses() {
        if (getQuorumVerifier() != null) {
            QuorumProxyBypass.exempt(getView().values());
            addresses = getView().values().stream()
                    .flatMap(server -> server.electionAddr.getAllAddresses().stream())
                    .filter(address -> !address.isUnresolved())
                    .map(InetSocketAddress::getAddress)
                    .collect(Collectors.toUnmodifiableSet());
        }
    }

    /** Creates the election connection manager, which withholds incoming votes while this server has no data. */
    @Override
    public QuorumCnxManager createCnxnManager() {
        noteAddresses();
        QuorumAuthLearner learner;
        try {
            learner = gate.isPresent()
                    ? new SaslQuorumAuthLearner(true, quorumServicePrincipal, QuorumJaasConfiguration.LEARNER)
                    : new NullQuorumAuthLearner();
        } catch (SaslException e) {
            throw new UncheckedIOException(e);
        }
        return new QuorumCnxManager(
                this,
                getMyId(),
                getView(),
                new NullQuorumAuthServer(),
                learner,
                getTickTime() * getSyncLimit(),
                getQuorumListenOnAllIPs(),
                quorumCnxnThreadsSize,
                gate.isPresent()) {
            @Override
            public void receiveConnection(Socket socket) {
                gate.ifPresentOrElse(
                        present -> present.admitVoter(socket, super::receiveConnection),
                        () -> super.receiveConnection(socket));
            }

            @Override
            public void receiveConnectionAsync(Socket socket) {
                receiveConnection(socket);
            }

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
            if (mayVote() || ZooKeeperInternals.content(message).getInt(0) != LOOKING) {
                return false;
            }
            withheld.put(ZooKeeperInternals.sender(message), message);
            if (mayBootstrap
                    && abstention()
                            .filter(reason -> reason.withData().isEmpty()
                                    && reason.unreachable().isEmpty())
                            .isPresent()) {
                enableVoting();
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

    /**
     * Returns why this server, which has no data, is not voting in the current ZooKeeper leader election. Returns empty
     * if it may vote, if no election is running, or if the servers with data form a majority without it.
     */
    Optional<Abstention> abstention() {
        synchronized (withheld) {
            if (withheld.isEmpty() || getPeerState() != ServerState.LOOKING || mayVote()) {
                return Optional.empty();
            }
            QuorumVerifier voters = getQuorumVerifier();
            Set<Long> withData = new TreeSet<>();
            withheld.forEach((server, vote) -> {
                if (ZooKeeperInternals.content(vote).getLong(ZXID) > 0) {
                    withData.add(server);
                }
            });
            Set<Long> unreachable = new TreeSet<>();
            Set<Long> reachableWithData = new TreeSet<>();
            for (long server : voters.getVotingMembers().keySet()) {
                boolean reachable = withheld.containsKey(server)
                        && (server == getMyId() || getQuorumCnxManager().connectedToPeer(server));
                if (!reachable) {
                    unreachable.add(server);
                } else if (withData.contains(server)) {
                    reachableWithData.add(server);
                }
            }
            return voters.containsQuorum(reachableWithData)
                    ? Optional.empty()
                    : Optional.of(new Abstention(withData, unreachable));
        }
    }

    /**
     * Replaces the connections of an election that is in progress. ZooKeeper keeps them as long as TCP does. After a
     * network outage, the votes would wait up to two minutes for a retransmission, and 15 minutes if a firewall has
     * forgotten a connection while it was idle.
     */
    void reconnectForElection() {
        QuorumCnxManager connections = getQuorumCnxManager();
        if (connections != null
                && getPeerState() == ServerState.LOOKING
                && abstention().isEmpty()) {
            connections.softHalt();
            connections.connectAll();
        }
    }

    private void enableVoting() {
        synchronized (withheld) {
            allowed = true;
            withheld.values().forEach(getQuorumCnxManager()::addToRecvQueue);
            withheld.clear();
        }
    }

    /** Returns the last committed transaction ID, if this server leads and has proposed later ones. */
    Optional<Long> lastCommitWithWritesPending() {
        ZooKeeperServer server = getActiveServer();
        if (getPeerState() != ServerState.LEADING || server == null || !server.isRunning()) {
            return Optional.empty();
        }
        long proposed = server.getZxid();
        return Optional.of(server.getLastProcessedZxid()).filter(committed -> committed < proposed);
    }

    /** Returns whether this server is part of a quorum and accepts clients. */
    boolean isServing() {
        return clientPort
                .map(ServerCnxnFactory::getZooKeeperServer)
                .map(ZooKeeperServer::isRunning)
                .orElse(false);
    }

    /** Enables voting although this server is empty and other servers may have data. */
    void voteWithoutData() {
        try {
            raiseEpoch();
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
        enableVoting();
    }

    @Override
    protected Leader makeLeader(FileTxnSnapLog data) throws IOException, X509Exception {
        if (getCurrentEpoch() == 0) {
            raiseEpoch();
        }
        ReplicationPort port = holdReplicationPort();
        Leader created;
        creatingLeader = true;
        try {
            created = new Leader(this, leaderServer(data));
        } finally {
            creatingLeader = false;
        }
        ZooKeeperInternals.replaceListeners(created, port.beginTerm());
        ZooKeeperInternals.setAuthenticator(this, new NullQuorumAuthServer());
        return created;
    }

    private LeaderZooKeeperServer leaderServer(FileTxnSnapLog data) throws IOException {
        long lastZxid = getLastLoggedZxid();
        LeaseAwareDatabase database = (LeaseAwareDatabase) getZkDb();
        return new LeaderZooKeeperServer(data, this, database) {
            /**
             * Shortens each lease's session to the time that it had left. This runs before any client can reconnect, so
             * a client that does reconnect still gets its full timeout again.
             */
            @Override
            public void createSessionTracker() {
                super.createSessionTracker();
                database.timeLeft(lastZxid).forEach(sessionTracker::touchSession);
            }
        };
    }

    /**
     * Raises the accepted epoch to the current time in seconds, so that a new ensemble's epoch exceeds all earlier
     * ones. Example: servers 1 and 2 lose their disks and bootstrap a new ensemble, then server 3 returns with old
     * data. If its epoch were higher than theirs, it would become the leader, and all newer writes would be lost.
     */
    private void raiseEpoch() throws IOException {
        setAcceptedEpoch(Math.max(
                getAcceptedEpoch(), Duration.between(EPOCH_0, Instant.now()).toSeconds()));
    }
}
