package org.pgregent.pg.process;

import java.io.IOException;
import java.io.InputStream;
import java.nio.channels.FileChannel;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.InvalidPathException;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.nio.file.StandardOpenOption;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.List;
import java.util.Optional;
import java.util.function.Predicate;
import java.util.regex.Pattern;
import org.pgregent.host.AtomicFiles;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The file that receives PostgreSQL's standard output and error: startup messages, or the whole log if
 * {@code logging_collector} is off. The server cannot write to the agent's log, because it may outlive the agent.
 */
public final class ServerLog {

    private static final Logger LOG = LoggerFactory.getLogger(ServerLog.class);
    private static final long LIMIT_BYTES = 16 << 20;
    /** The lines of a whole log may not fit into the agent's heap. */
    private static final int TAIL_BYTES = 1 << 20;

    private static final Pattern AFTERMATH = Pattern.compile(":  (the database system is |terminating any other"
            + " active|(shutting down|aborting startup) due to startup process)");

    private static final Pattern FAILURE = Pattern.compile("\\b(FATAL|PANIC):  ");

    /**
     * A shell command that PostgreSQL quotes when it fails. It may contain a password.
     *
     * <p>Clients can put any text into the log, so matching must take linear time. With DOTALL, the first attempt that
     * begins also succeeds. A word boundary is avoided, because it scans back over all combining marks.
     */
    private static final Pattern COMMAND = Pattern.compile(
            "(\\w_command \").*?(\"[^\"]*+)?\\z"
                    + "|(command was: |_command\" changed to |(?i:(?<!\\w)password(?: e?'|=))).*",
            Pattern.DOTALL);

    /** Matches log lines that quote a client's SQL statement, and continuation lines, which start with a tab. */
    private static final Pattern STATEMENT =
            Pattern.compile("^\t|(STATEMENT|QUERY):  |LOG:  (duration|statement|execute)");

    private final Path file;
    private final Path former;
    private final Path dataDir;

    public ServerLog(Path file, Path dataDir) {
        this.dataDir = dataDir;
        this.file = file;
        this.former = file.resolveSibling(file.getFileName() + ".1");
    }

    public Path file() {
        return file;
    }

    public synchronized void begin() throws IOException {
        if (isLarge()) {
            Files.move(file, former, StandardCopyOption.REPLACE_EXISTING);
        }
        if (!Files.exists(file)) {
            Files.createFile(file, PosixFilePermissions.asFileAttribute(AtomicFiles.PRIVATE_FILE));
        }
    }

    /** Truncates the server log if it exceeds the size limit. A line that PostgreSQL writes meanwhile may be lost. */
    public synchronized void truncateIfLarge() {
        try {
            if (!isLarge()) {
                return;
            }
            try (FileChannel log = FileChannel.open(file, StandardOpenOption.READ, StandardOpenOption.WRITE)) {
                saveTail(log);
                log.truncate(0);
            }
        } catch (IOException e) {
            LOG.warn("Cannot truncate the server log {}, so it keeps growing: {}", file, DataDirectory.reason(e));
        }
    }

    /**
     * Copies the tail of the log to the ".1" file, at most {@link #LIMIT_BYTES} so as not to delay the HA cycle. A
     * failure is only logged, so that the log is truncated on a full disk too.
     */
    private void saveTail(FileChannel log) {
        try {
            Files.deleteIfExists(former);
            Files.createFile(former, PosixFilePermissions.asFileAttribute(AtomicFiles.PRIVATE_FILE));
            try (FileChannel kept = FileChannel.open(former, StandardOpenOption.WRITE)) {
                log.transferTo(log.size() - LIMIT_BYTES, LIMIT_BYTES, kept);
            }
        } catch (IOException e) {
            LOG.warn(
                    "Cannot save the tail of the server log {} before truncating it: {}",
                    file,
                    DataDirectory.reason(e));
        }
    }

    private boolean isLarge() throws IOException {
        return Files.exists(file) && Files.size(file) > LIMIT_BYTES;
    }

    /** Returns the file to which the server logs now. */
    public Path currentFile() {
        return collectorsFile().orElse(file);
    }

    /** Masks the shell commands and passwords that a line quotes. */
    public static String masked(String line) {
        return COMMAND.matcher(line).replaceFirst("$1$3***$2");
    }

    /** Returns the last lines, without the generic messages that follow every failure and would hide its cause. */
    public String tail() {
        Path latest = currentFile();
        // Leave out the SQL statements of clients, because the REST API shows the result. From the logging collector's
        // file, take only FATAL and PANIC lines.
        Predicate<String> quoted = latest.equals(file) ? STATEMENT.asPredicate().negate() : FAILURE.asPredicate();
        try (InputStream log = Files.newInputStream(latest)) {
            log.skipNBytes(Math.max(0, Files.size(latest) - TAIL_BYTES));
            List<String> lines = new String(log.readNBytes(TAIL_BYTES), StandardCharsets.ISO_8859_1)
                    .lines()
                    .filter(AFTERMATH.asPredicate().negate().and(quoted))
                    .map(ServerLog::masked)
                    .toList();
            List<String> last = lines.subList(Math.max(0, lines.size() - 6), lines.size());
            return String.join(" | ", last) + " (more in " + latest + ")";
        } catch (IOException e) {
            return "(the server log cannot be read: " + e.getMessage() + ")";
        }
    }

    /**
     * Returns the file that the logging collector has written since the last start, if any. A file older than {@link
     * #file} is ignored: if the server fails before it starts the collector, current_logfiles still names the log of an
     * earlier run.
     */
    private Optional<Path> collectorsFile() {
        try {
            // Each line has a format and a path. The format stderr comes first, if it is enabled.
            for (String line : Files.readAllLines(dataDir.resolve("current_logfiles"))) {
                Path collected = dataDir.resolve(line.substring(line.indexOf(' ') + 1));
                if (Files.size(collected) > 0
                        && Files.getLastModifiedTime(collected).compareTo(Files.getLastModifiedTime(file)) >= 0) {
                    return Optional.of(collected);
                }
            }
        } catch (IOException | InvalidPathException e) {
            LOG.debug("There is no file of the logging collector to quote: {}", e.toString());
        }
        return Optional.empty();
    }
}
