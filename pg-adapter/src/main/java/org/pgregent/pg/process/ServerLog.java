package org.pgregent.pg.process;

import java.io.IOException;
import java.io.InputStream;
import java.nio.channels.FileChannel;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.nio.file.StandardOpenOption;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.List;
import java.util.regex.Pattern;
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

    private static final Pattern AFTERMATH = Pattern.compile(
            ":  (the database system is |terminating any other active|(shutting down|aborting startup) due to startup process)");

    private final Path file;
    private final Path former;

    ServerLog(Path file) {
        this.file = file;
        this.former = file.resolveSibling(file.getFileName() + ".1");
    }

    Path file() {
        return file;
    }

    synchronized void begin() throws IOException {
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

    /** Returns the last lines, without the generic messages that follow every failure and would hide its cause. */
    public String tail() {
        try (InputStream log = Files.newInputStream(file)) {
            log.skipNBytes(Math.max(0, Files.size(file) - TAIL_BYTES));
            List<String> lines = new String(log.readNBytes(TAIL_BYTES), StandardCharsets.ISO_8859_1)
                    .lines()
                    .filter(AFTERMATH.asPredicate().negate())
                    .toList();
            List<String> last = lines.subList(Math.max(0, lines.size() - 6), lines.size());
            return String.join(" | ", last) + " (more in " + file + ")";
        } catch (IOException e) {
            return "(the server log cannot be read: " + e.getMessage() + ")";
        }
    }
}
