package org.pgregent.dcs.testkit;

import java.io.FileInputStream;
import java.io.IOException;
import java.io.RandomAccessFile;
import java.nio.file.Path;

/** A named pipe in the place of a hardware watchdog, for {@code watchdog.driver: testing}. */
public final class WatchdogPipe implements AutoCloseable {

    private final Path path;
    private final RandomAccessFile pipe;
    private final FileInputStream in;
    private final StringBuilder written = new StringBuilder();

    public WatchdogPipe(Path path) throws IOException, InterruptedException {
        this.path = path;
        if (new ProcessBuilder("mkfifo", "-m666", path.toString()).start().waitFor() != 0) {
            throw new IOException("mkfifo failed for " + path);
        }
        pipe = new RandomAccessFile(path.toFile(), "rw");
        in = new FileInputStream(pipe.getFD());
    }

    public Path path() {
        return path;
    }

    /** All that was written so far, with a timeout of 15 s shown as {@code [15]}. Does not block. */
    public String written() throws IOException {
        while (in.available() > 0) {
            written.append((char) in.read());
        }
        return written.toString().replaceAll("Ctimeout=(\\d+)\n", "[$1]");
    }

    @Override
    public void close() throws IOException {
        pipe.close();
    }
}
