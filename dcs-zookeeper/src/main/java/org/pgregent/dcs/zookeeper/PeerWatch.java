package org.pgregent.dcs.zookeeper;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.TreeSet;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Keeps the embedded server running. A server whose port is taken, whose disk was full or whose threads died often does not end
 * but lies there as a zombie; so it is judged by what it does: whether it answers on its port, and whether it serves while
 * enough others do. A zombie is ended and started anew, at first after a second, then ever more rarely. Once it serves, its place
 * in the quorum is brought in line with the configuration ({@link QuorumMembership}).
 */
final class PeerWatch {

    private static final Logger LOG = LoggerFactory.getLogger(PeerWatch.class);

    private static final Duration LOOK_EVERY = Duration.ofSeconds(1);
    private static final Duration ASK = Duration.ofSeconds(2);
    private static final Duration SILENT_MAX = Duration.ofSeconds(10);
    private static final Duration START_MAX = Duration.ofSeconds(30);
    private static final Duration IDLE_MAX = Duration.ofSeconds(20);
    private static final Duration RECONCILE_EVERY = Duration.ofSeconds(2);
    private static final Duration PAUSE_FIRST = Duration.ofSeconds(1);
    private static final Duration PAUSE_MAX = Duration.ofSeconds(30);

    private final EmbeddedSettings settings;
    private final Optional<StoreTls> tls;
    private final QuorumMembership membership;
    private final QuorumFiles files;
    private final CountDownLatch closing = new CountDownLatch(1);
    private final Thread thread = new Thread(this::run, "zookeeper-peer-watch");
    private EmbeddedPeer peer;
    private Duration pause = PAUSE_FIRST;
    private QuorumMembership.Place place = QuorumMembership.Place.PENDING;
    private boolean doubtful;
    private String refusal = "";
    private Optional<CautiousPeer.Doubt> doubt = Optional.empty();
    private Optional<CautiousPeer.Doubt> complaint = Optional.empty();
    private boolean serving;
    private boolean answered;
    private long reconciledNanos;
    private long servedNanos;
    private long answeredNanos;

    private PeerWatch(EmbeddedSettings settings) {
        this.settings = settings;
        this.tls = settings.tlsFiles("peer-tls");
        this.membership = new QuorumMembership(settings, tls);
        this.files = new QuorumFiles(settings.dataDir(), settings.dataDir());
        thread.setDaemon(true);
    }

    /** Does not wait for the server: it may take long to find the others. */
    static PeerWatch start(EmbeddedSettings settings) {
        PeerWatch watch = new PeerWatch(settings);
        watch.thread.start();
        return watch;
    }

    private void run() {
        try {
            do {
                lookOnce();
            } while (!closing.await(LOOK_EVERY.toMillis(), TimeUnit.MILLISECONDS));
            if (peer != null) {
                peer.close();
            }
        } catch (InterruptedException e) {
            LOG.debug("only the end of the process interrupts this thread", e);
        }
    }

    /** Whatever goes wrong in one look must not be the last look. */
    private void lookOnce() throws InterruptedException {
        try {
            look();
        } catch (RuntimeException e) {
            LOG.error("embedded ZooKeeper server {}: its periodic check failed; trying again", settings.id(), e);
        }
    }

    private void look() throws InterruptedException {
        if (place == QuorumMembership.Place.REMOVED) {
            return;
        }
        if (peer == null) {
            begin();
            return;
        }
        refreshTls();
        Optional<String> wrong = whatIsWrong();
        if (wrong.isEmpty()) {
            considerVote();
            reconcile();
            return;
        }
        doubtful = true;
        Optional<String> damage = peer.damage();
        if (damage.isEmpty()) {
            LOG.warn("Embedded ZooKeeper server {}: {}; restarting it", settings.id(), wrong.get());
        }
        peer.close();
        peer = null;
        damage.ifPresent(this::replaceDamagedData);
        if (!closing.await(pause.toMillis(), TimeUnit.MILLISECONDS)) {
            longerPause();
            begin();
        }
    }

    /**
     * Damaged files may hold transactions that this server has acknowledged, so it cannot go on with the readable part. It starts empty
     * instead, and {@link CautiousPeer} keeps it from voting until it has the leader's data. Unless a majority serves without it, its files
     * may be the only copy, and the operator decides.
     */
    private void replaceDamagedData(String damage) {
        Set<Path> directories = new TreeSet<>(List.of(settings.dataDir(), settings.logDir()));
        String problem = "Embedded ZooKeeper server %d cannot load its data from %s (%s)"
                .formatted(settings.id(), directories, damage);
        try {
            if (!files.hasData()) {
                LOG.warn("{}. It has acknowledged nothing, and starts again", problem);
            } else if (othersServe() || Files.exists(files.permission())) {
                LOG.warn(
                        "{}. The files were moved to the subdirectory {}, which you can delete once this server is in the quorum again."
                                + " It starts without data",
                        problem,
                        files.setDataAside(settings.logDir()));
                pause = PAUSE_FIRST;
            } else {
                LOG.warn(
                        "{}, and the other servers have no majority without it. Start them; it then copies their data. Only if they"
                                + " cannot form a majority, and at the price of what only this server has stored, run: touch {}",
                        problem,
                        files.permission());
            }
        } catch (IOException e) {
            LOG.error("{}, and the files could not be moved aside", problem, e);
        }
    }

    private void begin() throws InterruptedException {
        try {
            EmbeddedPeer.prepareFolders(settings);
            if (doubtful) {
                files.forgetVainAttempts();
            }
            QuorumMembership.Start start = membership.start(doubtful);
            if (start.view().isEmpty()) {
                stayOut(start.reason());
                return;
            }
            peer = EmbeddedPeer.start(settings, start.view().get(), start.mayFound(), tls);
            place = QuorumMembership.Place.PENDING;
            answered = false;
            servedNanos = System.nanoTime();
            answeredNanos = servedNanos;
            LOG.info(
                    "embedded ZooKeeper server {} of {} started, clients at {}",
                    settings.id(),
                    start.view().get().servers().keySet(),
                    settings.own().client());
        } catch (IOException | RuntimeException e) {
            LOG.error(
                    "embedded ZooKeeper server {} cannot start; trying again in {} s",
                    settings.id(),
                    pause.toSeconds(),
                    e);
            closing.await(pause.toMillis(), TimeUnit.MILLISECONDS);
            longerPause();
        }
    }

    private void stayOut(String reason) throws InterruptedException {
        if (!reason.equals(refusal)) {
            LOG.warn("embedded ZooKeeper server {} does not start: {}", settings.id(), reason);
        }
        refusal = reason;
        closing.await(PAUSE_FIRST.toMillis(), TimeUnit.MILLISECONDS);
    }

    private void refreshTls() {
        if (tls.isPresent()) {
            try {
                tls.get().refresh();
            } catch (IOException e) {
                LOG.warn("the certificate of the embedded ZooKeeper server was not read again", e);
            }
        }
    }

    /** Lets an empty server vote if a person wants it; until then it is said what is missing. */
    private void considerVote() {
        Optional<CautiousPeer.Doubt> now = peer.doubt();
        boolean sameAsBefore = now.equals(doubt);
        doubt = now;
        // A permission that is not needed any more must not count for the next lost disk.
        if ((serving || now.isPresent()) && takePermission()) {
            now.ifPresent(given -> {
                LOG.warn("embedded ZooKeeper server {} votes without data, as a person allowed it", settings.id());
                peer.voteWithoutData();
            });
        } else if (now.isEmpty()) {
            complaint = now;
        } else if (!sameAsBefore) {
            LOG.debug("others may still be about to answer: {}", now);
        } else if (!now.equals(complaint)) {
            complaint = now;
            complain(now.get());
        }
    }

    private void complain(CautiousPeer.Doubt given) {
        if (given.withData().isEmpty()) {
            LOG.info(
                    "embedded ZooKeeper server {} has no data and waits for others: start servers {}; only if they are lost for good, run: touch {}",
                    settings.id(),
                    given.silent(),
                    files.permission());
            return;
        }
        LOG.warn(
                "embedded ZooKeeper server {} has no data and does not vote: servers {} have data, but are too few to serve; {}, run: touch {}",
                settings.id(),
                given.withData(),
                given.silent().isEmpty()
                        ? "to go on with that data"
                        : "start servers " + given.silent() + "; only if their data is lost for good",
                files.permission());
    }

    private boolean takePermission() {
        try {
            return Files.deleteIfExists(files.permission());
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    /** Only what serves can be asked. */
    private void reconcile() throws InterruptedException {
        long now = System.nanoTime();
        if (place == QuorumMembership.Place.SETTLED
                && !peer.voters().isEmpty()
                && !peer.voters().contains(settings.id())) {
            place = QuorumMembership.Place.PENDING;
        }
        if (place != QuorumMembership.Place.PENDING || !serving || now - reconciledNanos < RECONCILE_EVERY.toNanos()) {
            return;
        }
        place = membership.reconcile();
        reconciledNanos = System.nanoTime();
        if (place == QuorumMembership.Place.REMOVED) {
            LOG.warn(
                    "embedded ZooKeeper server {} was removed from the quorum and ends; its data in {} is not needed any more",
                    settings.id(),
                    settings.dataDir());
            peer.close();
            peer = null;
        } else if (place == QuorumMembership.Place.SETTLED) {
            LOG.info("embedded ZooKeeper server {} is one of the quorum {}", settings.id(), peer.voters());
        }
    }

    private void longerPause() {
        Duration twice = pause.multipliedBy(2);
        pause = twice.compareTo(PAUSE_MAX) > 0 ? PAUSE_MAX : twice;
    }

    private Optional<String> whatIsWrong() {
        Optional<String> death = peer.death();
        if (death.isPresent()) {
            return death;
        }
        long now = System.nanoTime();
        ServerStatus status = ServerStatus.of(settings.own().client(), tls, ASK);
        serving = status == ServerStatus.SERVING;
        answered |= status != ServerStatus.SILENT;
        switch (status) {
            case SERVING -> {
                servedNanos = now;
                answeredNanos = now;
                pause = PAUSE_FIRST;
                doubtful = false;
            }
            case WAITING -> answeredNanos = now;
            case SILENT -> {
                if (now - answeredNanos > (answered ? SILENT_MAX : START_MAX).toNanos()) {
                    return Optional.of("it does not answer on its port "
                            + settings.own().client().port());
                }
            }
        }
        // Without a quorum it waits for the others, and a new start would only disturb the election.
        if (now - servedNanos > IDLE_MAX.toNanos() && othersServe()) {
            return Optional.of("it has not served for " + IDLE_MAX.toSeconds() + " s though others do");
        }
        return Optional.empty();
    }

    private boolean othersServe() {
        long serving = settings.servers().entrySet().stream()
                .filter(entry -> entry.getKey() != settings.id())
                .filter(entry -> ServerStatus.of(entry.getValue().client(), tls, ASK) == ServerStatus.SERVING)
                .count();
        return serving > settings.servers().size() / 2;
    }

    /** Ends the server with its watch. */
    void close() {
        closing.countDown();
        try {
            thread.join(Duration.ofSeconds(20).toMillis());
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
    }
}
