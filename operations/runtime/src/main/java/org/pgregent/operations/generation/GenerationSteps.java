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
import org.slf4j.LoggerFactory;

/** Carries out the steps of a change of generation on this node. They block, and run one at a time. */
public final class GenerationSteps {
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

    /** Returns the new data if this step has completed it. */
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
            case INSTALL, SET_ASIDE -> {
                server.requireStopped();
                cluster.generation().ifPresent(this::leaveDebiansCluster);
                if (Upgrade.hasRunSinceTheGate(data)) {
                    LoggerFactory.getLogger(GenerationSteps.class)
                            .warn("The former data has run since the upgrade,"
                                    + " so the new data is discarded, and this node will be cloned");
                    // An interrupted removal must not leave something that could be installed.
                    Files.deleteIfExists(data.directory().resolve("global/pg_control"));
                    data.remove();
                    return Optional.empty();
                }
                if (work.step() == Step.INSTALL) {
                    restores.retireCopy(data.directory());
                }
                installation().run(work.change(), work.step() == Step.INSTALL);
                server.replaced();
            }
            case RECORD -> {
                if (cluster.generation()
                                .filter(now -> now.id() == work.change())
                                .isPresent()
                        && Files.exists(data.live().resolve("PG_VERSION"))) {
                    GenerationFile.write(data.live(), cluster.generation().get());
                }
            }
            case UNDO -> {
                if (work.usesDataDirectory()) {
                    upgrade.repair(data);
                    server.leaveAlone(false);
                }
                data.remove();
            }
            case HOLD -> {}
            case UNKNOWN -> throw new IllegalArgumentException("an unknown step cannot be run");
        }
        return Optional.empty();
    }

    /** This is after the commit, so a failure must not keep the new data from starting. */
    private void leaveDebiansCluster(Generation next) {
        try {
            new DebianRegistration(files.config().dataDir(), next.version()).remove();
        } catch (IOException e) {
            LoggerFactory.getLogger(GenerationSteps.class)
                    .warn(
                            "Remove data_directory from the files in /etc/postgresql,"
                                    + " or purging the former version's package will delete the data: {}",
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
            // After a failure, the step UNDO ends this.
            server.leaveAlone(true);
            offered = Optional.of(manifestOf(data.directory(), next, upgrade.convert(data, key, progress))
                    .withoutUnloggedData()
                    .withoutDuplicates());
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
