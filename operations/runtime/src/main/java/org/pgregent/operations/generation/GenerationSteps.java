package org.pgregent.operations.generation;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Map;
import java.util.Optional;
import java.util.function.Consumer;
import org.pgregent.admin.model.AdminException;
import org.pgregent.admin.protocol.PeerEndpoints;
import org.pgregent.admin.protocol.PeerEndpoints.Piece;
import org.pgregent.admin.protocol.PeerEndpoints.PieceRef;
import org.pgregent.core.model.ClusterView;
import org.pgregent.core.model.Generation;
import org.pgregent.core.model.GenerationKey;
import org.pgregent.core.model.GenerationRequest;
import org.pgregent.core.model.GenerationView.Step;
import org.pgregent.core.model.GenerationView.Work;
import org.pgregent.core.model.MemberView;
import org.pgregent.core.port.PostgresException;
import org.pgregent.host.AtomicFiles;
import org.pgregent.host.Deadline;
import org.pgregent.host.StateEntry;
import org.pgregent.operations.backup.RestoreJobs;
import org.pgregent.operations.dispatch.MemberCalls;
import org.pgregent.pg.ReplacedServer;
import org.pgregent.pg.config.PgConfigFiles;
import org.pgregent.pg.copy.Users;
import org.pgregent.pg.process.ControlData;
import org.pgregent.pg.process.GenerationFile;
import org.pgregent.pg.process.Programs;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Carries out this node's steps in a restore or an upgrade of the cluster. The steps block, and run one at a time. */
public final class GenerationSteps {
    private static final Logger LOG = LoggerFactory.getLogger(GenerationSteps.class);
    private static final Duration TIMEOUT = Duration.ofSeconds(30);

    private final PgConfigFiles files;
    private final Programs programs;
    final Upgrade upgrade;
    private final ReplacedServer server;
    private final RestoreJobs restores;
    private final MemberCalls members;
    private volatile Optional<Manifest> offered = Optional.empty();

    public GenerationSteps(Upgrade upgrade, ReplacedServer server, RestoreJobs restores, MemberCalls members) {
        this.files = upgrade.files;
        this.programs = upgrade.programs;
        this.upgrade = upgrade;
        this.server = server;
        this.restores = restores;
        this.members = members;
    }

    NewData data() throws IOException {
        return NewData.beside(files.config().dataDir());
    }

    Installation installation() throws IOException {
        return new Installation(
                data(), StateEntry.INSTALLATIONS.in(files.config().directories().stateDir()));
    }

    /** Returns the files that the other members fetch from this one. Thread-safe. */
    Optional<Manifest> offered() {
        return offered;
    }

    /** Runs one step. If the step completes the new data directory, it returns a description of that data. */
    Optional<Generation> run(Work work, ClusterView cluster, Consumer<String> progress)
            throws PostgresException, IOException, InterruptedException {
        GenerationKey key = cluster.change();
        boolean isSource = key.request().isSource(files.config().name());
        NewData data = data();
        offered = Optional.empty();
        switch (work.step()) {
            case PREPARE -> {
                if (key.request().target() instanceof GenerationRequest.ToCopy copy) {
                    return Optional.of(restore(cluster, copy.timeline(), isSource, progress));
                }
                upgrade.prepare(data, key, isSource, progress);
            }
            case CONVERT -> {
                return Optional.of(convert(cluster, isSource, progress));
            }
            case INSTALL, SET_ASIDE -> replaceData(work, cluster, data);
            case RECORD -> recordGeneration(work, cluster, data);
            case UNDO -> undo(work, data);
            case HOLD -> {}
            case UNKNOWN -> throw new IllegalArgumentException("an unknown step cannot be run");
        }
        return Optional.empty();
    }

    private void replaceData(Work work, ClusterView cluster, NewData data)
            throws PostgresException, IOException, InterruptedException {
        server.requireStopped();
        cluster.generation().ifPresent(this::leaveDebiansCluster);
        if (Upgrade.hasRunSinceTheGate(data)) {
            LOG.warn("PostgreSQL has run since the upgrade on the old data directory,"
                    + " so the new data directory is discarded, and this node will be cloned");
            // Delete pg_control first, so that a half-removed directory is never installed as the new data.
            Files.deleteIfExists(data.directory().resolve("global/pg_control"));
            data.remove();
            return;
        }
        if (work.step() == Step.INSTALL) {
            restores.retireCopy(data.directory());
        }
        installation().run(work.change(), work.step() == Step.INSTALL);
        server.replaced();
    }

    private static void recordGeneration(Work work, ClusterView cluster, NewData data) throws IOException {
        Optional<Generation> generation = cluster.generation();
        boolean isCurrent = generation.isPresent() && generation.get().id() == work.change();
        if (isCurrent && Files.exists(data.live().resolve("PG_VERSION"))) {
            GenerationFile.write(data.live(), generation.get());
        }
    }

    private void undo(Work work, NewData data) throws PostgresException, IOException, InterruptedException {
        if (work.usesDataDirectory()) {
            upgrade.repair(data);
            server.leaveAlone(false);
        }
        data.remove();
    }

    /**
     * Removes the data directory from Debian's configuration of the old version. A failure is only logged, because this
     * runs after the point of no return and must not keep PostgreSQL from starting.
     */
    private void leaveDebiansCluster(Generation next) {
        try {
            new DebianRegistration(files.config().dataDir(), next.version()).remove();
        } catch (IOException e) {
            LOG.warn(
                    "Remove data_directory from the files in /etc/postgresql,"
                            + " or purging the old version's package will delete the data: {}",
                    e.toString());
        }
    }

    private Generation restore(ClusterView cluster, long timeline, boolean isSource, Consumer<String> progress)
            throws PostgresException, IOException, InterruptedException {
        NewData data = data();
        data.create();
        if (isSource) {
            progress.accept("stopping the copy");
            Path copy = restores.beginGeneration(timeline, Users.afterRestore(upgrade.connections.users()));
            manifestOf(copy, programs, Map.of()).linkInto(data);
            offered = Optional.of(manifestOf(data.directory(), programs, Map.of()));
        } else {
            fetch(cluster, progress);
        }
        return data.complete(cluster.change().change(), programs);
    }

    private Generation convert(ClusterView cluster, boolean isSource, Consumer<String> progress)
            throws PostgresException, IOException, InterruptedException {
        NewData data = data();
        GenerationKey key = cluster.change();
        Programs next = upgrade.programsOf(key.request().upgrade().orElseThrow().version());
        server.requireStopped();
        if (isSource) {
            // If the conversion fails, the step UNDO resets this flag.
            server.leaveAlone(true);
            Map<Manifest.Identity, String> shared = upgrade.convert(data, key, progress);
            Manifest converted = manifestOf(data.directory(), next, shared);
            offered = Optional.of(converted.withoutUnloggedData().withoutDuplicates());
            server.leaveAlone(false);
        } else {
            upgrade.requireCheckpoint(data, key, "shut down in recovery");
            fetch(cluster, progress);
            upgrade.requireSameChecksums(data, next);
        }
        AtomicFiles.write(data.directory().resolve(Upgrade.NEEDS_ANALYZE), "", AtomicFiles.modeIn(data.directory()));
        return data.complete(key.change(), next);
    }

    private static Manifest manifestOf(Path directory, Programs programs, Map<Manifest.Identity, String> shared)
            throws PostgresException, IOException, InterruptedException {
        return Manifest.of(
                directory, new ControlData(programs, directory).listing(Deadline.in(TIMEOUT), Duration.ZERO), shared);
    }

    private void fetch(ClusterView cluster, Consumer<String> progress)
            throws PostgresException, IOException, InterruptedException {
        MemberView source = cluster.change()
                .request()
                .source()
                .flatMap(cluster::member)
                .orElseThrow(() -> new PostgresException("the node with the new data has left the cluster"));
        Manifest.fetch(
                (entry, offset) -> read(source, new PieceRef(cluster.change().change(), entry, offset)),
                data(),
                progress);
    }

    private Piece read(MemberView source, PieceRef wanted) throws PostgresException, InterruptedException {
        try {
            return members.ask(source, PeerEndpoints.NEW_DATA, wanted, TIMEOUT);
        } catch (AdminException e) {
            throw new PostgresException(String.valueOf(e.getMessage()), e);
        }
    }
}
