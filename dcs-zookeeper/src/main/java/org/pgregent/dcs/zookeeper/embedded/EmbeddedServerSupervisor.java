package org.pgregent.dcs.zookeeper.embedded;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicReference;
import org.apache.zookeeper.Version;
import org.pgregent.dcs.spi.DcsRefusedException;
import org.pgregent.dcs.spi.HostPort;
import org.pgregent.dcs.zookeeper.InProcessServer;
import org.pgregent.dcs.zookeeper.ServerStatus;
import org.pgregent.dcs.zookeeper.ZooKeeperTls;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Keeps the embedded ZooKeeper server running, and its ensemble's membership in line with the configuration. After a
 * port conflict, a full disk or a thread crash, a server often hangs instead of exiting. So it is also restarted if its
 * client port does not respond, if it leads without committing, or if it stays out of a quorum that the other servers
 * have formed.
 */
public final class EmbeddedServerSupervisor implements InProcessServer {

    private static final Logger LOG = LoggerFactory.getLogger(EmbeddedServerSupervisor.class);

    private static final Duration CHECK_INTERVAL = Duration.ofSeconds(1);
    private static final Duration PROBE_INTERVAL = Duration.ofSeconds(30);
    private static final Duration PROBE_TIMEOUT = Duration.ofSeconds(2);
    private static final Duration SILENT_MAX = Duration.ofSeconds(10);
    private static final Duration START_MAX = Duration.ofSeconds(30);
    private static final Duration IDLE_MAX = Duration.ofSeconds(20);
    private static final Duration ELECTION_MAX = Duration.ofSeconds(6);
    private static final Duration RECONCILE_EVERY = Duration.ofSeconds(2);
    private static final Duration BACKOFF_MIN = Duration.ofSeconds(1);
    private static final Duration BACKOFF_MAX = Duration.ofSeconds(30);

    /**
     * The settings of this JVM's server. There can be only one, because ZooKeeper keeps its settings in static state.
     */
    private static final AtomicReference<EmbeddedSettings> IN_THIS_JVM = new AtomicReference<>();

    private final EmbeddedSettings settings;
    private final Optional<ZooKeeperTls> tls;
    private final QuorumMembership membership;
    private final QuorumFiles files;
    private final CountDownLatch closing = new CountDownLatch(1);
    private final Thread thread = new Thread(this::run, "zookeeper-peer-watch");
    private volatile EmbeddedPeer peer;
    private Duration backoff = BACKOFF_MIN;
    private QuorumMembership.State membershipState = QuorumMembership.State.PENDING;
    private boolean lastStartFailed;
    private String refusal = "";
    private Optional<DataAwarePeer.Abstention> abstention = Optional.empty();
    private Optional<DataAwarePeer.Abstention> loggedAbstention = Optional.empty();
    private boolean serving;
    private boolean answered;
    private boolean handshakeFails;
    private Optional<Long> lastCommit = Optional.empty();
    private int stalledChecks;
    private long reconciledNanos;
    private long reconnectedNanos = System.nanoTime();
    private long servedNanos;
    private long answeredNanos;
    private long probedNanos;

    private EmbeddedServerSupervisor(EmbeddedSettings settings) {
        this.settings = settings;
        this.tls = settings.tlsFiles("peer-tls");
        this.membership = new QuorumMembership(settings, tls);
        this.files = new QuorumFiles(settings.dataDir(), settings.dataDir());
        thread.setDaemon(true);
    }

    /**
     * Starts the supervisor thread. Does not wait for the server, which may need a long time to reach a quorum.
     *
     * @throws DcsRefusedException if this JVM already has an embedded server, or an untested version of ZooKeeper
     */
    public static EmbeddedServerSupervisor start(EmbeddedSettings settings) throws DcsRefusedException {
        ZooKeeperVersion.requireTested(Version.getVersion());
        EmbeddedServerSupervisor supervisor = new EmbeddedServerSupervisor(settings);
        EmbeddedSettings other = IN_THIS_JVM.compareAndExchange(null, settings);
        if (other != null) {
            throw new DcsRefusedException("zookeeper.embedded cannot start server " + settings.id()
                    + ", because this JVM already runs server " + other.id() + " in " + other.dataDir()
                    + ": close that agent first, run this agent in another JVM, or use zookeeper.hosts instead");
        }
        supervisor.thread.start();
        return supervisor;
    }

    private void run() {
        try {
            do {
                checkSafely();
            } while (!closing.await(CHECK_INTERVAL.toMillis(), TimeUnit.MILLISECONDS));
            if (peer != null) {
                peer.close();
            }
        } catch (InterruptedException e) {
            LOG.debug("The supervisor thread of the embedded ZooKeeper server was interrupted and exits", e);
        } finally {
            IN_THIS_JVM.set(null);
        }
    }

    private void checkSafely() throws InterruptedException {
        try {
            check();
        } catch (RuntimeException e) {
            LOG.error("The periodic check of embedded ZooKeeper server {} failed; retrying", settings.id(), e);
        }
    }

    private void check() throws InterruptedException {
        if (membershipState == QuorumMembership.State.REMOVED) {
            return;
        }
        if (peer == null) {
            startServer();
            return;
        }
        refreshTls();
        peer.noteAddresses();
        Optional<String> failure = detectFailure().or(this::detectStall);
        if (failure.isEmpty()) {
            considerVote();
            reconnectIfStuck();
            reconcile();
            return;
        }
        lastStartFailed = true;
        Optional<String> damage = peer.damage();
        if (damage.isEmpty()) {
            LOG.warn("Embedded ZooKeeper server {} has failed: {}; restarting it", settings.id(), failure.get());
        }
        peer.close();
        peer = null;
        damage.ifPresent(this::replaceDamagedData);
        if (!closing.await(backoff.toMillis(), TimeUnit.MILLISECONDS)) {
            increaseBackoff();
            startServer();
        }
    }

    /**
     * Handles corrupt ZooKeeper data files. They may hold acknowledged writes, so the server must not continue with
     * only the readable part. If the other servers have a quorum, the files are moved aside and the server restarts
     * empty; {@link DataAwarePeer} keeps it from voting until it has the leader's data. Otherwise the files may be the
     * only copy, so they are kept until the operator decides.
     */
    private void replaceDamagedData(String damage) {
        Set<Path> directories = new TreeSet<>(List.of(settings.dataDir(), settings.logDir()));
        String problem = "Embedded ZooKeeper server %d cannot load its data from %s (%s)"
                .formatted(settings.id(), directories, damage);
        try {
            if (!files.hasData()) {
                LOG.warn("{}. Restarting the server, which is safe because it has never acknowledged a write", problem);
            } else if (othersServe() || Files.exists(files.voteOverrideFile())) {
                LOG.warn(
                        "{}. The files were moved to the subdirectory {},"
                                + " which you can delete once this server is in the quorum again."
                                + " Restarting the server without data",
                        problem,
                        files.setDataAside(settings.logDir()));
                backoff = BACKOFF_MIN;
            } else {
                LOG.warn(
                        "{}, and the other servers have no majority without it."
                                + " Start those that are down; this server then synchronizes from them. If they"
                                + " cannot form a majority and you accept losing the"
                                + " writes that only this server has stored, run: touch {}",
                        problem,
                        files.voteOverrideFile());
            }
        } catch (IOException e) {
            LOG.error("{}. Moving the damaged files to a subdirectory failed; will retry", problem, e);
        }
    }

    private void startServer() throws InterruptedException {
        try {
            EmbeddedPeer.prepareDirectories(settings);
            if (lastStartFailed) {
                files.discardIncompleteSync();
            }
            QuorumMembership.StartDecision start = membership.start(lastStartFailed);
            if (start.view().isEmpty()) {
                postponeStart(start.reason());
                return;
            }
            peer = EmbeddedPeer.start(settings, start.view().get(), start.mayBootstrap(), tls);
            membershipState = QuorumMembership.State.PENDING;
            answered = false;
            servedNanos = System.nanoTime();
            answeredNanos = servedNanos;
            LOG.info(
                    "Started embedded ZooKeeper server {} of the ensemble {} with client address {}",
                    settings.id(),
                    start.view().get().servers().keySet(),
                    settings.own().client());
        } catch (IOException | RuntimeException e) {
            LOG.error(
                    "Embedded ZooKeeper server {} failed to start; retrying in {} s",
                    settings.id(),
                    backoff.toSeconds(),
                    e);
            closing.await(backoff.toMillis(), TimeUnit.MILLISECONDS);
            increaseBackoff();
        }
    }

    private void postponeStart(String reason) throws InterruptedException {
        if (!reason.equals(refusal)) {
            LOG.warn("Embedded ZooKeeper server {} does not start: {}", settings.id(), reason);
        }
        refusal = reason;
        closing.await(BACKOFF_MIN.toMillis(), TimeUnit.MILLISECONDS);
    }

    private void reconnectIfStuck() {
        long now = System.nanoTime();
        if (Math.min(now - servedNanos, now - reconnectedNanos) > ELECTION_MAX.toNanos()) {
            reconnectedNanos = now;
            peer.reconnectForElection();
        }
    }

    private void refreshTls() {
        if (tls.isPresent()) {
            try {
                tls.get().refresh();
            } catch (IOException e) {
                LOG.warn("Could not reload the embedded ZooKeeper server's certificate; keeping the old one", e);
            }
        }
    }

    /** Lets an empty server vote if an operator created the file {@code vote-without-data}, or logs why it waits. */
    private void considerVote() {
        Optional<DataAwarePeer.Abstention> now = peer.abstention();
        boolean sameAsBefore = now.equals(abstention);
        abstention = now;
        // Delete the vote-without-data file even if it is not needed now, or it would apply to a later data loss.
        if ((serving || now.isPresent()) && consumeVoteOverride()) {
            now.ifPresent(current -> {
                LOG.warn(
                        "Embedded ZooKeeper server {} now votes although"
                                + " it has no data, because an operator created {}",
                        settings.id(),
                        files.voteOverrideFile());
                peer.voteWithoutData();
            });
        } else if (now.isEmpty()) {
            loggedAbstention = now;
        } else if (!sameAsBefore) {
            LOG.debug("The embedded ZooKeeper server has no data and is waiting for more servers to respond: {}", now);
        } else if (!now.equals(loggedAbstention)) {
            loggedAbstention = now;
            logAbstention(now.get());
        }
    }

    private void logAbstention(DataAwarePeer.Abstention current) {
        if (current.withData().isEmpty()) {
            LOG.info(
                    "Embedded ZooKeeper server {} has no data and is waiting for the other servers:"
                            + " start servers {}, or if they are running, check that all have the same secret and"
                            + " can reach each other's ports; only if they are permanently lost, run: touch {}",
                    settings.id(),
                    current.unreachable(),
                    files.voteOverrideFile());
            return;
        }
        LOG.warn(
                "Embedded ZooKeeper server {} has no data and does not vote:"
                        + " servers {} have data, but are not a majority; {}, run: touch {}",
                settings.id(),
                current.withData(),
                current.unreachable().isEmpty()
                        ? "to continue with their data"
                        : "start servers " + current.unreachable()
                                + " or check that all have the same secret; only if their data is permanently lost",
                files.voteOverrideFile());
    }

    private boolean consumeVoteOverride() {
        try {
            return Files.deleteIfExists(files.voteOverrideFile());
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    private void reconcile() throws InterruptedException {
        long now = System.nanoTime();
        if (membershipState == QuorumMembership.State.SETTLED
                && !peer.voters().isEmpty()
                && !peer.voters().contains(settings.id())) {
            membershipState = QuorumMembership.State.PENDING;
        }
        if (membershipState != QuorumMembership.State.PENDING
                || !serving
                || now - reconciledNanos < RECONCILE_EVERY.toNanos()) {
            return;
        }
        membershipState = membership.reconcile();
        reconciledNanos = System.nanoTime();
        if (membershipState == QuorumMembership.State.REMOVED) {
            LOG.warn(
                    "Embedded ZooKeeper server {} was removed from the quorum and is stopping;"
                            + " its data in {} is no longer needed",
                    settings.id(),
                    settings.dataDir());
            peer.close();
            peer = null;
        } else if (membershipState == QuorumMembership.State.SETTLED) {
            LOG.info("Embedded ZooKeeper server {} is a voting member of the quorum {}", settings.id(), peer.voters());
        }
    }

    private void increaseBackoff() {
        Duration twice = backoff.multipliedBy(2);
        backoff = twice.compareTo(BACKOFF_MAX) > 0 ? BACKOFF_MAX : twice;
    }

    private Optional<String> detectFailure() {
        Optional<String> fatalError = peer.failure();
        if (fatalError.isPresent()) {
            return fatalError;
        }
        long now = System.nanoTime();
        // A probe costs a TLS handshake, so a server that has passed the last one and still serves is rarely probed.
        boolean passedRecently = serving && answered && now - probedNanos < PROBE_INTERVAL.toNanos();
        if (passedRecently && peer.isServing()) {
            servedNanos = now;
            answeredNanos = now;
            return Optional.empty();
        }
        probedNanos = now;
        ServerStatus status = ServerStatus.of(settings.own().client(), tls, PROBE_TIMEOUT);
        if (status == ServerStatus.REFUSED && !handshakeFails) {
            LOG.warn(
                    "The TLS handshake with embedded ZooKeeper server {} fails."
                            + " Open connections keep working, but no new"
                            + " one will: check zookeeper.embedded.cert and cacert, or run 'regent renew'",
                    settings.id());
        }
        handshakeFails = status == ServerStatus.REFUSED;
        serving = status == ServerStatus.SERVING || (handshakeFails && peer.isServing());
        answered |= status != ServerStatus.SILENT;
        switch (status) {
            case SERVING -> {
                servedNanos = now;
                answeredNanos = now;
                backoff = BACKOFF_MIN;
                lastStartFailed = false;
            }
            // A restart would not repair DNS or a certificate, and would close the connections that still work.
            case UNKNOWN, REFUSED -> {
                servedNanos = now;
                answeredNanos = now;
            }
            case WAITING -> answeredNanos = now;
            case SILENT -> {
                if (now - answeredNanos > (answered ? SILENT_MAX : START_MAX).toNanos()) {
                    return Optional.of("the server does not respond on client port "
                            + settings.own().client().port());
                }
            }
        }
        // Restart a server that is not serving only if the others have a quorum, so as not to disturb an election.
        if (now - servedNanos > IDLE_MAX.toNanos() && othersServe()) {
            return Optional.of("the server has not served requests for " + IDLE_MAX.toSeconds()
                    + " s although the other servers have a quorum");
        }
        return Optional.empty();
    }

    /**
     * Detects a ZooKeeper leader that has stopped committing writes. This needs its own check, because such a leader
     * still answers the status probe and keeps its followers.
     */
    private Optional<String> detectStall() {
        Optional<Long> commit = peer.lastCommitWithWritesPending();
        // Checks are counted instead of seconds, so that a frozen process is not taken for a stalled server.
        stalledChecks = commit.isPresent() && commit.equals(lastCommit) ? stalledChecks + 1 : 0;
        lastCommit = commit;
        return stalledChecks < SILENT_MAX.dividedBy(CHECK_INTERVAL)
                ? Optional.empty()
                : Optional.of("the server leads, but has committed none of the pending writes for "
                        + SILENT_MAX.toSeconds() + " s");
    }

    private boolean othersServe() {
        long serving = settings.servers().entrySet().stream()
                .filter(entry -> entry.getKey() != settings.id())
                .filter(entry -> ServerStatus.of(entry.getValue().client(), tls, PROBE_TIMEOUT) == ServerStatus.SERVING)
                .count();
        return serving > settings.servers().size() / 2;
    }

    @Override
    public boolean isServing() {
        EmbeddedPeer current = peer;
        return current != null && current.isServing();
    }

    @Override
    public HostPort clientAddress() {
        return settings.own().client();
    }

    /**
     * Returns the client addresses of the voting servers, which may have changed since this agent read its
     * configuration. The quorum does not store the client port if it uses TLS, so an added server is assumed to have
     * the same as this one.
     */
    @Override
    public List<HostPort> votingServers() {
        Map<Integer, String> hosts =
                Optional.ofNullable(peer).map(EmbeddedPeer::voterHosts).orElse(Map.of());
        return hosts.isEmpty()
                ? settings.clientHosts()
                : new TreeMap<>(hosts)
                        .entrySet().stream()
                                .map(voter -> Optional.ofNullable(
                                                settings.servers().get(voter.getKey()))
                                        .map(EmbeddedSettings.Server::client)
                                        .orElseGet(() -> new HostPort(
                                                voter.getValue(),
                                                clientAddress().port())))
                                .toList();
    }

    @Override
    public void close() {
        closing.countDown();
        try {
            thread.join(Duration.ofSeconds(20).toMillis());
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
    }
}
