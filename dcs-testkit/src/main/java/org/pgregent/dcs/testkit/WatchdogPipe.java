package org.pgregent.dcs.testkit;

import java.io.FileInputStream;
import java.io.IOException;
import java.io.RandomAccessFile;
import java.nio.file.Path;

/** A named pipe that stands in for the watchdog device when {@code watchdog.driver} is {@code testing}. */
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

    /**
     * Returns everything written to the pipe so far, without blocking. A command that sets a 15 s timeout appears as
     * {@code [15]}.
     */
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
