package org.pgregent.pg.process;

import java.io.IOException;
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
 * What the server says before it has a log of its own, or for as long as it runs where {@code logging_collector} is off. It
 * outlives the agent, so it cannot write into the agent's log.
 */
public final class ServerLog {

    private static final Logger LOG = LoggerFactory.getLogger(ServerLog.class);
    private static final long LIMIT_BYTES = 16 << 20;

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

    /** Before the server is started. */
    synchronized void begin() throws IOException {
        if (isLarge()) {
            Files.move(file, former, StandardCopyOption.REPLACE_EXISTING);
        }
        if (!Files.exists(file)) {
            Files.createFile(file, PosixFilePermissions.asFileAttribute(AtomicFiles.PRIVATE_FILE));
        }
    }

    /** While the server writes to it, which it always does at the end. A line written in this very moment may be lost. */
    public synchronized void keepSmall() {
        try {
            if (!isLarge()) {
                return;
            }
            try (FileChannel log = FileChannel.open(file, StandardOpenOption.READ, StandardOpenOption.WRITE)) {
                keepEnd(log);
                log.truncate(0);
            }
        } catch (IOException e) {
            LOG.warn("{} grows: {}", file, DataFolder.reason(e));
        }
    }

    /** No more than the limit, for the caller has little time. On a full disk the log is cut, too. */
    private void keepEnd(FileChannel log) {
        try {
            Files.deleteIfExists(former);
            Files.createFile(former, PosixFilePermissions.asFileAttribute(AtomicFiles.PRIVATE_FILE));
            try (FileChannel kept = FileChannel.open(former, StandardOpenOption.WRITE)) {
                log.transferTo(log.size() - LIMIT_BYTES, LIMIT_BYTES, kept);
            }
        } catch (IOException e) {
            LOG.warn("the end of {} is not kept: {}", file, DataFolder.reason(e));
        }
    }

    private boolean isLarge() throws IOException {
        return Files.exists(file) && Files.size(file) > LIMIT_BYTES;
    }

    /** The last lines, without those that follow every failure and would hide its cause. */
    public String lastWords() {
        try {
            List<String> lines = Files.readAllLines(file, StandardCharsets.ISO_8859_1).stream()
                    .filter(AFTERMATH.asPredicate().negate())
                    .toList();
            List<String> last = lines.subList(Math.max(0, lines.size() - 6), lines.size());
            return String.join(" | ", last) + " (more in " + file + ")";
        } catch (IOException e) {
            return "(and its output cannot be read: " + e.getMessage() + ")";
        }
    }
}
