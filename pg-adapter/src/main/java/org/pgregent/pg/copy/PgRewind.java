package org.pgregent.pg.copy;

import java.io.IOException;
import java.nio.file.FileStore;
import java.nio.file.Files;
import java.nio.file.InvalidPathException;
import java.nio.file.Path;
import java.sql.Connection;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.sql.Statement;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.atomic.AtomicBoolean;
import org.pgregent.core.model.PostgresSettings;
import org.pgregent.core.model.ProgramOptions.Program;
import org.pgregent.core.model.Upstream;
import org.pgregent.core.port.PostgresException;
import org.pgregent.pg.config.ConnInfo;
import org.pgregent.pg.config.Connections;
import org.pgregent.pg.config.LocalSql;
import org.pgregent.pg.config.PgConfig;
import org.pgregent.pg.config.PgConfig.Credentials;
import org.pgregent.pg.config.PgConfigFiles;
import org.pgregent.pg.config.PgPass;
import org.pgregent.pg.process.Commands;
import org.pgregent.pg.process.ControlData;
import org.pgregent.pg.process.DataFolder;
import org.pgregent.pg.process.Deadline;
import org.pgregent.pg.process.PgVersions;
import org.pgregent.pg.process.Programs;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Takes a folder back to where the leader's history and its own parted. */
public final class PgRewind {

    private static final Logger LOG = LoggerFactory.getLogger(PgRewind.class);
    private static final Duration POLL = Duration.ofMillis(200);

    /** With --progress, pg_rewind prints this before it changes the first file. */
    private static final String BEGINS_TO_COPY = "need to copy";

    /** The leader's files and their sizes, without temporary files. This takes only the privileges that pg_rewind needs itself. */
    private static final String FILES = """
            WITH RECURSIVE files (path, size, isdir) AS (
                SELECT '.', 0::bigint, true
              UNION ALL
                SELECT path || '/' || name, stat.size, stat.isdir
                FROM (SELECT path FROM files WHERE isdir) directory,
                     pg_ls_dir(path, true, false) name,
                     pg_stat_file(path || '/' || name, true) stat
                WHERE name NOT IN ('pgsql_tmp', 'pg_replslot'))
            SELECT path, size FROM files WHERE NOT isdir
            """;

    private final PgConfig config;
    private final DataFolder folder;
    private final Programs programs;
    private final PgConfigFiles files;
    private final PgPass passwords;
    private final Connections connections;
    private final ReadyWal readyWal;

    public PgRewind(
            PgConfig config,
            DataFolder folder,
            Programs programs,
            PgConfigFiles files,
            PgPass passwords,
            Connections connections) {
        this.config = config;
        this.folder = folder;
        this.programs = programs;
        this.files = files;
        this.passwords = passwords;
        this.connections = connections;
        this.readyWal = new ReadyWal(programs, config.dataDir(), files.conf());
    }

    /**
     * The folder must be stopped. What it had of configuration it has again afterwards, for pg_rewind copies the source's.
     *
     * @param options of the configuration
     */
    void run(List<String> options, Upstream leader, Deadline deadline) throws PostgresException, InterruptedException {
        int major = PgVersions.ofFolder(config.dataDir());
        passwords.write(leader);
        awaitCheckpoint(leader, deadline);
        boolean damaged = folder.isHalfRewound();
        if (!damaged) {
            requireSpace(leader, deadline);
        }
        Map<Path, byte[]> own = files.copies().contents();
        Map<String, String> environment = new HashMap<>(folder.programs().marked(passwords.environment(user(), major)));
        environment.putAll(Commands.IN_ENGLISH);
        List<String> command = command(leader, major);
        options.forEach(option -> command.add("--" + option));
        LOG.info("rewinding {} to the history of {}", config.dataDir(), leader.name());
        folder.beginRewinding();
        AtomicBoolean copying = new AtomicBoolean();
        try {
            Commands.Result result;
            try {
                result = Commands.run(
                        command,
                        environment,
                        deadline,
                        line -> copying.compareAndSet(false, line.contains(BEGINS_TO_COPY)));
                LOG.info("pg_rewind exit code={}", result.exitCode());
                LOG.info("pg_rewind: {}", result.lastWords());
            } finally {
                files.copies().restore(own);
            }
            damaged |= copying.get() || result.exitCode() != 1;
            if (result.isSuccess() || !damaged) {
                folder.rewound();
            }
            result.orThrow();
        } catch (PostgresException e) {
            throw damaged || copying.get()
                    ? new PostgresException(
                            "the data directory is damaged, because pg_rewind did not finish. Run 'regentctl reinit "
                                    + config.scope() + " " + config.name() + "'. The cause: " + e.getMessage(),
                            e)
                    : e;
        }
    }

    /**
     * pg_rewind copies the leader's new files, including all its WAL, before it removes any. If the disk fills up meanwhile, the data
     * directory is lost.
     */
    private void requireSpace(Upstream leader, Deadline deadline) throws PostgresException {
        try {
            Map<FileStore, Long> needed = new HashMap<>();
            for (Map.Entry<Path, Long> entry : growth(leader, deadline).entrySet()) {
                Path directory = entry.getKey();
                while (!Files.exists(directory)) {
                    directory = directory.getParent();
                }
                needed.merge(Files.getFileStore(directory), entry.getValue(), Long::sum);
            }
            for (Map.Entry<FileStore, Long> disk : needed.entrySet()) {
                long free = disk.getKey().getUsableSpace();
                if (disk.getValue() > free) {
                    throw new PostgresException(
                            "pg_rewind needs %d MB on %s, but only %d MB are free. It was not run; make room there"
                                    .formatted((disk.getValue() >> 20) + 1, disk.getKey(), free >> 20));
                }
            }
        } catch (SQLException | IOException | InvalidPathException e) {
            LOG.warn("Running pg_rewind without checking the free disk space: {}", e.getMessage());
        }
    }

    /** By how many bytes the leader's files are larger than this node's, for each directory. */
    private Map<Path, Long> growth(Upstream leader, Deadline deadline) throws SQLException {
        Map<Path, Long> growth = new HashMap<>();
        try (Connection connection = connections.remote(leader, user(), deadline);
                Statement statement = connection.createStatement()) {
            Connections.limit(connection, deadline);
            try (ResultSet rows = statement.executeQuery(FILES)) {
                while (rows.next()) {
                    Path file = config.dataDir().resolve(rows.getString(1));
                    growth.merge(
                            file.getParent(),
                            Math.max(0, rows.getLong(2) - file.toFile().length()),
                            Long::sum);
                }
            }
        }
        return growth;
    }

    /**
     * Before {@link #run}, by the settings of the server that wrote the WAL. Not for a half rewound folder: its WAL may be of
     * either node, and not whole.
     */
    public void archive(Deadline deadline) throws InterruptedException {
        readyWal.archive(deadline);
    }

    /** Where no rewind is needed, WAL that is not archived would be lost to the archive too. */
    public void archiveBeforeFollowing(PgConfigFiles.RunAs role, ControlData controlData)
            throws PostgresException, InterruptedException {
        if (role.upstream().isPresent()) {
            readyWal.archiveOfFormerPrimary(controlData);
        }
    }

    /**
     * A folder whose rewinding was interrupted must not be started: readers would see a mixture, and recovery may fail or, worse,
     * not. pg_rewind may be run again on it, for what tells it where to begin is written last; once that is written, all that is
     * missing is the disk's word.
     */
    public void requireWhole(ControlData controlData, Deadline deadline)
            throws PostgresException, InterruptedException {
        if (!folder.isHalfRewound()) {
            return;
        }
        if (!controlData.read(deadline).state().equals("in archive recovery")) {
            throw new PostgresException("pg_rewind was interrupted in " + config.dataDir()
                    + ", which is not started like this: it is rewound again when there is a leader; or reinitialise this node. If a backup was"
                    + " restored here since, delete " + folder.rewindingNote());
        }
        Commands.run(
                        List.of(
                                programs.find("initdb").toString(),
                                "--sync-only",
                                "-D",
                                config.dataDir().toString()),
                        Map.of(),
                        deadline)
                .orThrow();
        folder.rewound();
    }

    /** Rewinds, and leaves the configuration files of a standby of this leader. */
    public void toStandbyOf(PostgresSettings settings, Upstream leader, Deadline deadline)
            throws PostgresException, InterruptedException {
        PgConfigFiles.RunAs standby = PgConfigFiles.RunAs.standbyOf(Optional.of(leader));
        // Only a standby's file has the restore_command, by which pg_rewind gets WAL that this node has no more.
        files.prepare(settings, standby, deadline);
        run(settings.options(Program.REWIND), leader, deadline);
        files.write(settings, standby, deadline);
    }

    private List<String> command(Upstream leader, int major) throws PostgresException {
        List<String> command = new ArrayList<>(List.of(
                programs.find("pg_rewind").toString(),
                "-D",
                config.dataDir().toString(),
                "--progress",
                "--source-server",
                ConnInfo.of(leader, user(), config.name().value(), Optional.empty(), major)));
        boolean configElsewhere = !config.folders().configDir().equals(config.dataDir());
        boolean knowsConfigFile = PgVersions.REWIND_CONFIG_FILE.isIn(major);
        boolean restores = files.value("restore_command").isPresent() && PgVersions.REWIND_RESTORES_WAL.isIn(major);
        if (restores && (!configElsewhere || knowsConfigFile)) {
            command.add("--restore-target-wal");
        }
        if (configElsewhere && knowsConfigFile) {
            command.add("--config-file=" + files.conf());
        }
        return command;
    }

    private Credentials user() {
        return passwords.usersElsewhere().rewind();
    }

    /**
     * Until the first checkpoint after a promotion the leader's pg_control names the old timeline, and pg_rewind believes that
     * nothing has parted. A superuser asks for the checkpoint, another waits for it.
     */
    private void awaitCheckpoint(Upstream leader, Deadline deadline) throws PostgresException, InterruptedException {
        while (!hasCheckpoint(leader, deadline)) {
            deadline.require("waiting for the checkpoint of " + leader.name() + " before rewinding");
            deadline.pause(POLL);
        }
    }

    private boolean hasCheckpoint(Upstream leader, Deadline deadline) throws PostgresException {
        try (Connection connection = connections.remote(leader, user(), deadline);
                Statement statement = connection.createStatement()) {
            Connections.limit(connection, deadline);
            if ("t".equals(LocalSql.text(statement, "SELECT pg_is_in_recovery()"))) {
                throw new PostgresException("cannot rewind to " + leader.name() + ": it is in recovery itself");
            }
            boolean done = "t"
                    .equals(LocalSql.text(
                            statement,
                            "SELECT timeline_id = ('x' || substr(pg_walfile_name(pg_current_wal_lsn()), 1, 8))::bit(32)::int"
                                    + " FROM pg_control_checkpoint()"));
            if (!done && "on".equals(LocalSql.text(statement, "SHOW is_superuser"))) {
                statement.execute("CHECKPOINT");
            }
            return done;
        } catch (SQLException e) {
            throw Connections.failure(
                    "cannot ask " + leader.name() + " as user " + user().username() + " for its last checkpoint", e);
        }
    }
}
