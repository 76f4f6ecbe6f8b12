package org.pgregent.pg.copy;

import java.io.IOException;
import java.nio.file.DirectoryStream;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.Iterator;
import java.util.List;
import java.util.Map;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.pgregent.core.port.PostgresException;
import org.pgregent.pg.process.ChildEnvironment;
import org.pgregent.pg.process.Commands;
import org.pgregent.pg.process.ControlData;
import org.pgregent.pg.process.DataFolder;
import org.pgregent.pg.process.Deadline;
import org.pgregent.pg.process.PgVersions;
import org.pgregent.pg.process.Programs;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Archives what a stopped server has not come to, as its archiver would: once the folder is rewound, or follows another, that
 * WAL goes unarchived. An archive that does not work costs some minutes, not the node.
 */
final class ReadyWal {

    private static final Logger LOG = LoggerFactory.getLogger(ReadyWal.class);

    /** What PostgreSQL's archiver takes for WAL, a history file or a backup's label, and nothing else. */
    private static final Pattern READY =
            Pattern.compile("([0-9A-F]{8}\\.history|[0-9A-F]{24}(?:\\.partial|\\.[0-9A-F]{8}\\.backup)?)\\.ready");

    private static final Pattern PLACEHOLDER = Pattern.compile("%([pf%])");
    private static final int ROUNDS = 3;
    /** Without a single file that succeeds. */
    private static final Duration IN_VAIN = Duration.ofMinutes(10);

    private static final int FAILURES_IN_A_ROW = 3;
    private static final int NAMED = 20;

    /** For a segment of a gigabyte; whatever needs longer hangs, and would with the next one too. */
    private static final Duration ONE_FILE = Duration.ofMinutes(5);

    private static final Duration BEFORE_FOLLOWING = Duration.ofMinutes(1);

    private final Programs programs;
    private final Path dataDir;
    private final Path conf;

    /** @param conf the server's configuration file */
    ReadyWal(Programs programs, Path dataDir, Path conf) {
        this.programs = programs;
        this.dataDir = dataDir;
        this.conf = conf;
    }

    /** Before all of it is removed. Logs what could not be archived; only an interrupt ends it otherwise. */
    void archive(Deadline deadline) throws InterruptedException {
        archive(false, deadline);
    }

    /**
     * Before a former primary follows another: after a hand-over its archiver has until the end of the lease only, and a standby
     * removes what it has not archived. Meanwhile this node cannot take part in a race, so there is little time.
     */
    void archiveOfFormerPrimary(ControlData controlData) throws PostgresException, InterruptedException {
        Deadline deadline = Deadline.in(BEFORE_FOLLOWING);
        if (controlData.read(deadline).wasPrimary() && Files.notExists(dataDir.resolve("backup_label"))) {
            archive(true, deadline);
        }
    }

    private void archive(boolean goesOn, Deadline deadline) throws InterruptedException {
        List<String> missing = new ArrayList<>();
        String trouble;
        try {
            missing.addAll(ready());
            String mode = missing.isEmpty() ? "off" : setting("archive_mode", deadline);
            // With "always" the standby goes on with it by itself.
            if (mode.equals("off") || goesOn && mode.equals("always")) {
                return;
            }
            int count = missing.size();
            LOG.info("archiving WAL that PostgreSQL has not come to, number of files: {}", count);
            trouble = archive(missing, command(deadline), deadline);
        } catch (PostgresException e) {
            trouble = e.getMessage();
        }
        if (!missing.isEmpty()) {
            LOG.warn(
                    "this node will not keep WAL that the archive may lack: {}{} ({} in all). {}. Look whether"
                            + " the archive has it; if not, recovery to a point in time cannot pass that gap: make a new"
                            + " base backup as soon as archiving works",
                    String.join(", ", missing.subList(0, Math.min(NAMED, missing.size()))),
                    missing.size() > NAMED ? ", … " + missing.get(missing.size() - 1) : "",
                    missing.size(),
                    trouble);
        }
    }

    /** In the archiver's order: history files first, so that no other node takes a timeline's number, then by name. */
    private List<String> ready() throws PostgresException {
        Path wal = dataDir.resolve("pg_wal");
        List<String> names = new ArrayList<>();
        try (DirectoryStream<Path> entries = Files.newDirectoryStream(status(), "*.ready")) {
            for (Path entry : entries) {
                Matcher m = READY.matcher(entry.getFileName().toString());
                if (m.matches() && Files.exists(wal.resolve(m.group(1)))) {
                    names.add(m.group(1));
                }
            }
        } catch (NoSuchFileException none) {
            return List.of();
        } catch (IOException e) {
            throw new PostgresException("cannot look for WAL to archive in " + status() + ": " + e.getMessage(), e);
        }
        names.sort(Comparator.comparing((String name) -> !name.endsWith(".history"))
                .thenComparing(Comparator.naturalOrder()));
        return names;
    }

    private Path status() {
        return dataDir.resolve("pg_wal/archive_status");
    }

    private String command(Deadline deadline) throws PostgresException, InterruptedException {
        if (PgVersions.ARCHIVE_LIBRARY.isIn(PgVersions.ofFolder(dataDir))
                && !setting("archive_library", deadline).isEmpty()) {
            throw new PostgresException("archive_library is set, and only a running server can use that");
        }
        String command = setting("archive_command", deadline);
        if (command.isBlank()) {
            throw new PostgresException("archive_mode is on and archive_command is empty");
        }
        return command;
    }

    /** As the server itself reads its files. */
    private String setting(String name, Deadline deadline) throws PostgresException, InterruptedException {
        List<String> command = new ArrayList<>(List.of(programs.find("postgres").toString(), "-D", dataDir.toString()));
        if (Files.exists(conf)) {
            command.add("--config-file=" + conf);
        }
        // Its remarks on the files would be taken for part of the value.
        command.addAll(List.of("--log_min_messages=fatal", "-C", name));
        return String.join(
                "\n",
                Commands.run(command, Commands.IN_ENGLISH, deadline).orThrow().lines());
    }

    /**
     * A single file may fail for ever, such as one that is there already, and is passed over.
     *
     * @param missing what is archived is taken from it
     * @return the last trouble
     */
    private String archive(List<String> missing, String command, Deadline deadline)
            throws PostgresException, InterruptedException {
        String trouble = "No time was left";
        Deadline vain = deadline.atMost(IN_VAIN);
        for (int round = 0; round < ROUNDS && !missing.isEmpty(); round++) {
            if (round > 0) {
                deadline.pause(Duration.ofSeconds(1));
            }
            int failures = 0;
            for (Iterator<String> files = missing.iterator();
                    files.hasNext() && failures < FAILURES_IN_A_ROW && !vain.hasPassed(); ) {
                String file = files.next();
                Commands.Result result = run(expand(command, file), deadline.atMost(ONE_FILE));
                if (result.isSuccess()) {
                    files.remove();
                    markDone(file);
                    failures = 0;
                    vain = deadline.atMost(IN_VAIN);
                } else {
                    trouble = "archive_command failed for " + file + " with exit code " + result.exitCode() + ": "
                            + result.lastWords();
                    failures++;
                }
            }
        }
        return trouble;
    }

    private Commands.Result run(String command, Deadline deadline) throws PostgresException, InterruptedException {
        Map<String, String> environment = new HashMap<>(System.getenv());
        ChildEnvironment.cleanForServer(environment);
        return Commands.run(
                List.of("sh", "-c", "cd \"$1\" && exec sh -c \"$2\"", "sh", dataDir.toString(), command),
                environment,
                deadline);
    }

    static String expand(String command, String file) {
        return PLACEHOLDER
                .matcher(command)
                .replaceAll(found -> Matcher.quoteReplacement(
                        switch (found.group(1)) {
                            case "p" -> "pg_wal/" + file;
                            case "f" -> file;
                            default -> "%";
                        }));
    }

    private void markDone(String file) throws PostgresException {
        try {
            Files.move(
                    status().resolve(file + ".ready"),
                    status().resolve(file + ".done"),
                    StandardCopyOption.REPLACE_EXISTING);
        } catch (IOException e) {
            throw new PostgresException("cannot note that " + file + " is archived: " + DataFolder.reason(e), e);
        }
    }
}
