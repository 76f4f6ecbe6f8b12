package org.pgregent.rest.client;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import java.util.function.Function;
import org.pgregent.core.cluster.Json;
import org.pgregent.core.cluster.RecoveryJson;
import org.pgregent.core.cluster.RecoveryProof;
import org.pgregent.core.model.NodeName;
import org.pgregent.core.model.QuorumRecovery;
import org.pgregent.core.model.RecoveryNotice;
import org.pgregent.core.model.RecoveryReport;
import org.pgregent.core.port.PostgresException;
import org.pgregent.core.port.Recoveries;
import org.pgregent.host.AtomicFiles;
import org.pgregent.host.net.RestRequests;
import org.pgregent.host.tls.TlsFiles;
import org.pgregent.pg.process.DataDirectory;
import org.pgregent.rest.Route;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Keeps the records of {@code regent recover} in the quorum's data directory, and queries other agents over REST. */
public final class HttpRecoveries implements Recoveries {

    private static final Logger LOG = LoggerFactory.getLogger(HttpRecoveries.class);

    private final String quorumSecret;
    private final Path directory;
    private final Path removalFile;
    private final List<QuorumRecovery> history;
    private final Optional<RecoveryNotice> savedRemoval;
    private final HttpPeers client;

    private HttpRecoveries(String quorumSecret, Path directory, TlsFiles tls) throws IOException {
        this.quorumSecret = quorumSecret;
        this.directory = directory;
        this.removalFile = directory.resolve(RecoveryJson.REMOVAL_FILE);
        this.history = read(directory.resolve(RecoveryJson.HISTORY_FILE), RecoveryJson::parseHistory)
                .orElse(List.of());
        this.savedRemoval = read(removalFile, RecoveryJson::parseNotice);
        // Do not verify certificates, because the node that ran 'regent recover' may have replaced the CA. This is
        // safe: the requests contain no secret, and the recovery notices in the responses are signed.
        this.client =
                new HttpPeers(new TlsFiles(Optional.empty(), tls.certificates(), tls.key(), tls.keyPassword(), false));
    }

    /**
     * Returns empty unless the DCS is an embedded quorum with a secret.
     *
     * @throws PostgresException if a recovery record is unreadable; it might say that this node must stay stopped
     */
    public static Optional<Recoveries> of(Map<String, ?> dcsSettings, TlsFiles tls) throws PostgresException {
        if (!(dcsSettings.get("embedded") instanceof Map<?, ?> embedded)) {
            return Optional.empty();
        }
        Object secret = embedded.get("secret");
        Object directory = embedded.get("data_dir");
        if (secret == null || directory == null) {
            return Optional.empty();
        }
        try {
            return Optional.of(new HttpRecoveries(secret.toString(), Path.of(directory.toString()), tls));
        } catch (IOException e) {
            throw new PostgresException(
                    "cannot read the records of 'regent recover' in " + directory + ": " + DataDirectory.reason(e), e);
        }
    }

    private static <T> Optional<T> read(Path file, Function<String, Optional<T>> parser) throws IOException {
        if (Files.notExists(file)) {
            return Optional.empty();
        }
        Optional<T> content = parser.apply(Files.readString(file));
        if (content.isEmpty()) {
            throw new IOException(file.getFileName()
                    + " is damaged. If this node is a member of the current cluster, delete that file");
        }
        return content;
    }

    @Override
    public List<QuorumRecovery> history() {
        return history;
    }

    @Override
    public boolean replacesOwnQuorum(RecoveryNotice notice) {
        return RecoveryProof.isSignedWith(quorumSecret, notice);
    }

    @Override
    public boolean hasLeftQuorum(int serverId) {
        try {
            return StoredQuorum.read(directory).hasRemoved(serverId);
        } catch (IOException e) {
            LOG.warn(
                    "Cannot read the quorum's server list in {}; assuming server {} is still in it: {}",
                    directory,
                    serverId,
                    DataDirectory.reason(e));
            return false;
        }
    }

    @Override
    public Optional<RecoveryNotice> savedRemoval() {
        return savedRemoval;
    }

    @Override
    public void saveRemoval(RecoveryNotice notice) throws IOException {
        AtomicFiles.write(removalFile, Json.spaced(RecoveryJson.fields(notice)) + "\n", AtomicFiles.PRIVATE_FILE);
    }

    @Override
    public void query(String apiUrl, Duration timeout, Consumer<Optional<RecoveryReport>> done) {
        Optional<String> base = RestRequests.baseOf(apiUrl);
        if (base.isEmpty()) {
            done.accept(Optional.empty());
            return;
        }
        client.get(base.get() + Route.RECOVERY_PATH, timeout)
                .thenApply(response -> RecoveryJson.parseReport(response.body()))
                .thenCompose(report -> report.isPresent()
                        ? CompletableFuture.completedFuture(report)
                        : identifyOlderAgent(apiUrl, timeout))
                .orTimeout(timeout.toMillis(), TimeUnit.MILLISECONDS)
                .exceptionally(failure -> {
                    LOG.debug("{} has not reported its recoveries: {}", apiUrl, HttpPeers.reason(failure));
                    return Optional.empty();
                })
                .thenAccept(done);
    }

    /**
     * Queries the status of a server that answered without a recovery report. The status shows whether it is an older
     * agent, or an unrelated program that now uses the address.
     */
    private CompletableFuture<Optional<RecoveryReport>> identifyOlderAgent(String apiUrl, Duration timeout) {
        return client.get(apiUrl, timeout).thenApply(response -> reportFromStatus(response.body()));
    }

    private static Optional<RecoveryReport> reportFromStatus(String body) {
        if (Json.object(body).orElse(Map.of()).get("patroni") instanceof Map<?, ?> agent
                && agent.get("scope") instanceof String scope
                && agent.get("name") instanceof String name
                && NodeName.isValid(name)) {
            return Optional.of(
                    new RecoveryReport(scope, new NodeName(name), RecoveryReport.State.UNSUPPORTED, List.of()));
        }
        return Optional.empty();
    }
}
