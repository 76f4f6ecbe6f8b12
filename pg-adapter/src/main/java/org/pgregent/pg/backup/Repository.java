package org.pgregent.pg.backup;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.function.Consumer;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.pgregent.core.model.ClusterView;
import org.pgregent.core.model.Lsn;
import org.pgregent.core.model.Timeline;
import org.pgregent.core.port.PostgresException;
import org.pgregent.pg.config.BackupSettings;
import org.pgregent.pg.config.PgConfig;
import org.pgregent.pg.process.AtomicFiles;
import org.pgregent.pg.process.Commands;
import org.pgregent.pg.process.DataDirectory;
import org.pgregent.pg.process.Deadline;
import org.pgregent.pg.sql.Connections;

/** Runs pgBackRest on one repository. Its methods block. */
record Repository(BackupSettings settings, PgConfig config, Connections connections) {

    static final Duration UNLIMITED = Duration.ofDays(30);

    private static final Duration SHORT = Duration.ofSeconds(30);
    private static final Pattern OPTION = Pattern.compile("repo1-(type|path|(s3|storage|cipher)-[a-z-]+)=\\P{Cntrl}+");
    private static final Pattern PERCENT = Pattern.compile("(?:backup|restore) file .*[( ](\\d+)(?:\\.\\d+)?%\\)");

    private static final String NODE = """
            repo1-retention-full-type=time
            repo1-retention-full=%s
            repo1-bundle=y
            compress-type=zst
            start-fast=y
            log-level-file=off
            log-timestamp=n
            lock-path=%s
            spool-path=%2$s

            [%s]
            pg1-path=%s
            pg1-port=%s
            pg1-database=%s
            """;

    /** @param bytes the size of the database */
    record Backup(String label, boolean full, Instant start, Instant stop, Timeline timeline, Lsn end, long bytes) {
        /** The repository has the times in whole seconds. */
        Instant restorableFrom() {
            return stop.plusSeconds(1);
        }
    }

    boolean isConfigured() {
        return Files.exists(settings.file(config));
    }

    /** Returns the lines that are the same on all nodes. They include the keys. */
    List<String> options() throws IOException {
        return Files.readAllLines(settings.file(config)).stream()
                .filter(OPTION.asMatchPredicate())
                .toList();
    }

    void configure(List<?> options) throws IOException, PostgresException {
        List<String> lines = options.stream().map(String::valueOf).toList();
        if (lines.isEmpty() || !lines.stream().allMatch(OPTION.asMatchPredicate())) {
            throw new PostgresException(
                    "an option of the repository is empty, unknown, or contains a control character");
        }
        Path directory = BackupSettings.directory(config);
        AtomicFiles.createPrivateDirectory(directory);
        AtomicFiles.write(
                settings.file(config),
                "[global]\n" + String.join("\n", lines) + "\n"
                        + NODE.formatted(
                                settings.keepDays(),
                                directory,
                                config.scope(),
                                config.dataDir(),
                                connections.localAddress().port(),
                                config.database()),
                AtomicFiles.PRIVATE_FILE);
    }

    /** Creates the cluster's place in the repository. pgBackRest refuses if another database has it. */
    void create() throws PostgresException, InterruptedException {
        run(SHORT, line -> {}, List.of("--io-timeout=5", "stanza-create"));
    }

    /** Waits until the primary's current WAL is in the repository. */
    void flush() throws PostgresException, InterruptedException {
        run(SHORT.multipliedBy(2), line -> {}, List.of("--archive-timeout=30", "check"));
    }

    /** Leaves out the backups whose timeline a failover has left before they ended. */
    List<Backup> backupsOf(ClusterView cluster) throws PostgresException, InterruptedException {
        return backups().stream()
                .filter(backup -> cluster.historyOf(backup.timeline()).stream()
                        .noneMatch(line -> line.switchPoint().isBefore(backup.end())))
                .toList();
    }

    /** Returns the backups of the current database, oldest first. */
    List<Backup> backups() throws PostgresException, InterruptedException {
        String output = String.join(
                "\n",
                run(SHORT, line -> {}, List.of("--io-timeout=5", "--output=json", "--log-level-console=error", "info"))
                        .lines());
        try {
            JsonNode stanza = new ObjectMapper().readTree(output).path(0);
            // The command exits with 0 whatever it finds. The code 2 means that there is no backup yet.
            JsonNode status = stanza.path("repo").path(0).path("status");
            if (!Set.of(0, 2).contains(status.path("code").asInt(-1))) {
                throw new PostgresException("the repository cannot be read: "
                        + status.path("message")
                                .asText("no status")
                                .lines()
                                .limit(2)
                                .collect(Collectors.joining(" ")));
            }
            List<Backup> backups = new ArrayList<>();
            JsonNode database =
                    stanza.path("db").path(stanza.path("db").size() - 1).path("id");
            for (JsonNode backup : stanza.path("backup")) {
                if (backup.at("/database/id").equals(database)) {
                    backups.add(new Backup(
                            backup.path("label").asText(),
                            backup.path("type").asText().equals("full"),
                            Instant.ofEpochSecond(backup.at("/timestamp/start").asLong()),
                            Instant.ofEpochSecond(backup.at("/timestamp/stop").asLong()),
                            new Timeline(
                                    Long.parseLong(backup.at("/archive/stop").asText("00000001"), 0, 8, 16)),
                            Lsn.parse(backup.at("/lsn/stop").asText("0/0")),
                            backup.at("/info/size").asLong()));
                }
            }
            return backups;
        } catch (IOException e) {
            throw new PostgresException("'pgbackrest info' did not print JSON", e);
        }
    }

    /** Runs a backup or a restore, and reports how much of it is done. */
    void copy(String activity, Consumer<String> progress, List<String> arguments)
            throws PostgresException, InterruptedException {
        progress.accept(activity);
        run(
                UNLIMITED,
                line -> PERCENT.matcher(line)
                        .results()
                        .forEach(done -> progress.accept(activity + ": " + done.group(1) + " %")),
                Stream.concat(Stream.of("--log-level-console=detail"), arguments.stream())
                        .toList());
    }

    private Commands.Result run(Duration timeout, Consumer<String> onLine, List<String> arguments)
            throws PostgresException, InterruptedException {
        try {
            List<String> command = Stream.of(RecoveryServer.BOUND, settings.program(config), arguments)
                    .flatMap(List::stream)
                    .toList();
            Commands.Result result =
                    Commands.run(command, connections.localEnvironment(), Deadline.in(timeout), onLine);
            if (result.isSuccess()) {
                return result;
            }
            // The lines that follow an error can quote requests and responses, with the name of the key.
            throw new PostgresException(result.lines().stream()
                    .filter(line -> line.contains("ERROR: "))
                    .findFirst()
                    .map(line ->
                            "pgBackRest: " + line.replaceFirst(".*?ERROR: ", "").replaceFirst(":$", ""))
                    .orElse("cannot run pgbackrest (exit code " + result.exitCode()
                            + "); install the package pgbackrest"));
        } catch (IOException e) {
            throw new PostgresException("cannot find PostgreSQL's socket: " + DataDirectory.reason(e), e);
        }
    }
}
