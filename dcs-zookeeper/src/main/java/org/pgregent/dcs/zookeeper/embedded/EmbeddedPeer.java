package org.pgregent.dcs.zookeeper.embedded;

import java.io.FileNotFoundException;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.time.Duration;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicReference;
import java.util.stream.Collectors;
import javax.security.sasl.SaslException;
import org.apache.zookeeper.server.DatadirCleanupManager;
import org.apache.zookeeper.server.NIOServerCnxnFactory;
import org.apache.zookeeper.server.admin.AdminServer.AdminServerException;
import org.apache.zookeeper.server.persistence.FileTxnSnapLog;
import org.apache.zookeeper.server.quorum.FastLeaderElection;
import org.apache.zookeeper.server.quorum.QuorumPeer;
import org.apache.zookeeper.server.quorum.QuorumPeerConfig;
import org.apache.zookeeper.server.quorum.QuorumPeerConfig.ConfigException;
import org.apache.zookeeper.server.quorum.QuorumPeerMain;
import org.apache.zookeeper.util.ServiceUtils;
import org.pgregent.dcs.zookeeper.ZooKeeperTls;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Runs a ZooKeeper server in the agent's JVM, at most one at a time, and limits its side effects: ZooKeeper exits the
 * JVM on errors, replaces the default uncaught exception handler, and reads system properties.
 * {@code docs/adr/0002-embedded-quorum.md} explains why {@code ZooKeeperServerEmbedded} is not used.
 */
final class EmbeddedPeer {

    private static final Logger LOG = LoggerFactory.getLogger(EmbeddedPeer.class);
    private static final AtomicReference<EmbeddedPeer> RUNNING = new AtomicReference<>();
    private static final Duration SHUTDOWN_TIMEOUT = Duration.ofSeconds(15);
    private static final Duration JOIN_TIMEOUT = Duration.ofMillis(200);

    /** ZooKeeper's message when it cannot load its data; there is no specific exception class. */
    private static final String NOT_LOADED = "Unable to run quorum server";

    /** Keeps a reference to the {@link QuorumPeer}, so that the server can be shut down at any stage of its startup. */
    private final class Main extends QuorumPeerMain {
        private final EmbeddedSettings settings;
        private final boolean mayBootstrap;
        private volatile DataAwarePeer peer;

        private Main(EmbeddedSettings settings, boolean mayBootstrap) {
            this.settings = settings;
            this.mayBootstrap = mayBootstrap;
        }

        @Override
        protected QuorumPeer getQuorumPeer() throws SaslException {
            peer = new DataAwarePeer(settings, mayBootstrap, EmbeddedPeer.this::recordFailure);
            return peer;
        }
    }

    private final Main main;
    private final DatadirCleanupManager cleanup;
    private final Thread thread;
    private final AtomicReference<String> failure = new AtomicReference<>();
    private volatile Optional<String> damage = Optional.empty();
    private volatile boolean closing;

    private EmbeddedPeer(EmbeddedSettings settings, QuorumPeerConfig config, boolean mayBootstrap) {
        this.main = new Main(settings, mayBootstrap);
        this.cleanup = new DatadirCleanupManager(
                config.getDataDir(), config.getDataLogDir(), config.getSnapRetainCount(), config.getPurgeInterval());
        this.thread = new Thread(() -> run(config), "zookeeper-peer");
        // ZooKeeper's threads inherit the daemon flag, so they cannot keep the JVM from exiting.
        thread.setDaemon(true);
    }

    /** Fails if the directories belong to another server ID, or if there is data but no transaction logs. */
    static void prepareDirectories(EmbeddedSettings settings) throws IOException {
        // Refuse to start without transaction logs: the snapshot alone may lack writes that were acknowledged.
        if (new QuorumFiles(settings.dataDir(), settings.dataDir()).hasData()
                && !Files.isDirectory(settings.logDir().resolve("version-2"))) {
            throw new IOException(
                    "log_dir " + settings.logDir() + " has no transaction logs, although data_dir " + settings.dataDir()
                            + " contains data: restore the previous log_dir; if it is lost, empty data_dir too");
        }
        for (Path directory : new Path[] {settings.dataDir(), settings.logDir()}) {
            Files.createDirectories(
                    directory, PosixFilePermissions.asFileAttribute(PosixFilePermissions.fromString("rwx------")));
        }
        Path myid = settings.dataDir().resolve("myid");
        String id = Integer.toString(settings.id());
        // Treat an empty myid file as missing: earlier versions left one behind when the disk was full.
        String owner = Files.exists(myid) ? Files.readString(myid).trim() : "";
        if (owner.isEmpty()) {
            QuorumFiles.replace(myid, id + "\n");
        } else if (!owner.equals(id)) {
            throw new IOException(settings.dataDir() + " belongs to ZooKeeper server " + owner + ", not to " + id
                    + "; give each server its own data_dir");
        }
    }

    /**
     * Starts the server without waiting for a quorum. It uses {@code view} as the ensemble's server list until it
     * learns a newer one. With {@code mayBootstrap}, it may bootstrap a new ensemble if no member has data.
     */
    static EmbeddedPeer start(
            EmbeddedSettings settings, QuorumView view, boolean mayBootstrap, Optional<ZooKeeperTls> tls)
            throws IOException {
        prepareJvm(settings);
        if (tls.isPresent()) {
            tls.get().refresh();
        }
        QuorumPeerConfig config = new QuorumPeerConfig();
        try {
            Path file = new QuorumFiles(settings.dataDir(), settings.dataDir())
                    .write(PeerProperties.of(settings, tls), view);
            config.parse(file.toString());
        } catch (ConfigException e) {
            throw new IOException("ZooKeeper rejected the configuration of " + settings, e);
        }
        // Check that the directories are usable: ZooKeeper binds its port first and leaks it if they are not.
        new FileTxnSnapLog(config.getDataLogDir(), config.getDataDir()).close();
        EmbeddedPeer peer = new EmbeddedPeer(settings, config, mayBootstrap);
        if (!RUNNING.compareAndSet(null, peer)) {
            throw new IllegalStateException("another ZooKeeper server is already running in this process");
        }
        peer.cleanup.start();
        peer.thread.start();
        return peer;
    }

    private static void prepareJvm(EmbeddedSettings settings) throws IOException {
        Thread.UncaughtExceptionHandler ours = Thread.getDefaultUncaughtExceptionHandler();
        try {
            // Loading this class replaces the default uncaught exception handler, so load it now and restore ours.
            Class.forName(NIOServerCnxnFactory.class.getName(), true, EmbeddedPeer.class.getClassLoader());
        } catch (ClassNotFoundException e) {
            throw new IOException("the ZooKeeper server classes are missing from the class path", e);
        }
        Thread.setDefaultUncaughtExceptionHandler(ours);
        ServiceUtils.setSystemExitProcedure(code -> {
            EmbeddedPeer peer = RUNNING.get();
            if (peer != null) {
                peer.recordFailure("ZooKeeper tried to exit the JVM with code " + code);
            }
        });
        settings.peerPassword().ifPresent(QuorumJaasConfiguration::install);
        // Resend election votes at least every 2 s. The default backoff of up to a minute delays elections.
        System.setProperty(FastLeaderElection.MAX_NOTIFICATION_INTERVAL, "2000");
        // ZooKeeper reads this property only once, when it loads DigestAuthenticationProvider.
        System.setProperty(
                "zookeeper.DigestAuthenticationProvider.superDigest", QuorumJaasConfiguration.superDigest(settings));
    }

    private void run(QuorumPeerConfig config) {
        try {
            main.runFromConfig(config);
            recordFailure("the server's main thread has exited");
        } catch (IOException | AdminServerException | RuntimeException | LinkageError e) {
            LOG.debug("The embedded ZooKeeper server terminated with an exception", e);
            // Mark the data as corrupt, unless a file just could not be opened (permissions, no file descriptors).
            if (String.valueOf(e.getMessage()).startsWith(NOT_LOADED)
                    && e.getCause() instanceof IOException cause
                    && !(cause instanceof FileNotFoundException)) {
                damage = Optional.of(cause.toString());
            }
            recordFailure(e.getCause() == null ? e.toString() : e + ", caused by " + e.getCause());
        }
    }

    private void recordFailure(String reason) {
        if (!closing) {
            failure.compareAndSet(null, reason);
        }
    }

    /** Returns the IDs of the voting servers as this server knows them; empty early during startup. */
    Set<Integer> voters() {
        return voterHosts().keySet();
    }

    /** Returns the host of each voting server, by ID. */
    Map<Integer, String> voterHosts() {
        QuorumPeer peer = main.peer;
        if (peer == null || peer.getQuorumVerifier() == null) {
            return Map.of();
        }
        return peer.getQuorumVerifier().getVotingMembers().values().stream()
                .collect(Collectors.toUnmodifiableMap(
                        server -> (int) server.id,
                        server -> server.addr.getAllHostStrings().get(0)));
    }

    Optional<DataAwarePeer.Abstention> abstention() {
        return Optional.ofNullable(main.peer).flatMap(DataAwarePeer::abstention);
    }

    void reconnectForElection() {
        Optional.ofNullable(main.peer).ifPresent(DataAwarePeer::reconnectForElection);
    }

    void noteAddresses() {
        Optional.ofNullable(main.peer).ifPresent(DataAwarePeer::noteAddresses);
    }

    Optional<Long> lastCommitWithWritesPending() {
        return Optional.ofNullable(main.peer).flatMap(DataAwarePeer::lastCommitWithWritesPending);
    }

    boolean isServing() {
        return Optional.ofNullable(main.peer).filter(DataAwarePeer::isServing).isPresent();
    }

    void voteWithoutData() {
        main.peer.voteWithoutData();
    }

    /** Returns the reason if the server has terminated or reported a fatal error. */
    Optional<String> failure() {
        return Optional.ofNullable(failure.get());
    }

    /** Returns the startup error if it was caused by corrupt data files. */
    Optional<String> damage() {
        return damage;
    }

    /** Shuts the server down, and waits for a limited time until it has released its ports. */
    void close() throws InterruptedException {
        closing = true;
        cleanup.shutdown();
        thread.interrupt();
        long deadline = System.nanoTime() + SHUTDOWN_TIMEOUT.toNanos();
        // Repeat the shutdown, because a server that is still starting may bind its ports after the first call.
        boolean mayBeStarting;
        do {
            mayBeStarting = thread.isAlive();
            QuorumPeer peer = main.peer;
            if (peer != null) {
                peer.shutdown();
                peer.join(JOIN_TIMEOUT.toMillis());
            }
            thread.join(JOIN_TIMEOUT.toMillis());
        } while (mayBeStarting && System.nanoTime() - deadline < 0);
        if (thread.isAlive()) {
            LOG.warn(
                    "The embedded ZooKeeper server did not stop within {} s; its ports may still be in use",
                    TimeUnit.MILLISECONDS.toSeconds(SHUTDOWN_TIMEOUT.toMillis()));
        }
        RUNNING.compareAndSet(this, null);
    }
}
