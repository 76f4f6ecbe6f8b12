package org.pgregent.pg.state;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.util.Optional;
import java.util.concurrent.ArrayBlockingQueue;
import java.util.concurrent.ThreadPoolExecutor;
import java.util.concurrent.TimeUnit;
import org.pgregent.host.AtomicFiles;
import org.pgregent.host.StateEntry;
import org.pgregent.pg.process.DataDirectory;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The {@code evidence} file in the state directory. It changes in most HA cycles, so it is written on a thread of its
 * own, where a disk that hangs cannot delay the renewal of the lease. Thread-safe.
 */
public final class EvidenceFile implements AutoCloseable {

    private static final Logger LOG = LoggerFactory.getLogger(EvidenceFile.class);

    private final Path file;
    private final ThreadPoolExecutor writer;
    private boolean failing;

    public EvidenceFile(Path stateDir) {
        this.file = StateEntry.EVIDENCE.in(stateDir);
        this.writer = new ThreadPoolExecutor(
                1,
                1,
                0,
                TimeUnit.SECONDS,
                new ArrayBlockingQueue<>(1),
                task -> {
                    Thread thread = new Thread(task, "evidence");
                    thread.setDaemon(true);
                    return thread;
                },
                new ThreadPoolExecutor.DiscardOldestPolicy());
    }

    public Optional<String> read() {
        try {
            return Optional.of(Files.readString(file));
        } catch (NoSuchFileException neverWritten) {
            return Optional.empty();
        } catch (IOException e) {
            LOG.warn("Cannot read {}; treating it as missing: {}", file, DataDirectory.reason(e));
            return Optional.empty();
        }
    }

    /** Writes the text in the background. If an earlier text is still queued, that text is dropped. */
    public void save(String text) {
        writer.execute(() -> write(text));
    }

    private void write(String text) {
        try {
            AtomicFiles.write(file, text + "\n", AtomicFiles.PRIVATE_FILE);
            failing = false;
        } catch (IOException e) {
            if (!failing) {
                LOG.warn(
                        "Cannot write {}, so after a restart this agent may not notice an outdated DCS: {}",
                        file,
                        DataDirectory.reason(e));
            }
            failing = true;
        }
    }

    @Override
    public void close() {
        writer.shutdown();
        try {
            if (!writer.awaitTermination(2, TimeUnit.SECONDS)) {
                LOG.warn("Exiting although the last write of {} has not finished", file);
            }
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
    }
}
