package org.pgregent.it;

import java.io.IOException;
import java.nio.channels.FileChannel;
import java.nio.channels.FileLock;
import java.nio.channels.OverlappingFileLockException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.HashMap;
import java.util.Map;

/** One of a limited number of permits that all test JVMs of this user share. The kernel releases it if its JVM dies. */
final class Permit implements AutoCloseable {

    /** The channels stay open, because closing one would release all locks of this process on its file. */
    private static final Map<String, FileChannel> FILES = new HashMap<>();

    private final FileLock lock;

    private Permit(FileLock lock) {
        this.lock = lock;
    }

    /** Waits until one of the {@code count} permits of this kind is free. */
    static Permit take(String kind, int count) throws IOException, InterruptedException {
        while (true) {
            for (int number = 0; number < count; number++) {
                FileLock lock = tryLock(kind, number);
                if (lock != null) {
                    return new Permit(lock);
                }
            }
            Thread.sleep(100);
        }
    }

    private static synchronized FileLock tryLock(String kind, int number) throws IOException {
        if (!FILES.containsKey(kind)) {
            Path file = Files.createDirectories(Path.of(System.getProperty("user.home"), ".cache", "pgregent"))
                    .resolve(kind + ".lock");
            FILES.put(kind, FileChannel.open(file, StandardOpenOption.CREATE, StandardOpenOption.WRITE));
        }
        try {
            return FILES.get(kind).tryLock(number, 1, false);
        } catch (OverlappingFileLockException heldByThisJvm) {
            return null;
        }
    }

    int number() {
        return (int) lock.position();
    }

    @Override
    public void close() throws IOException {
        lock.release();
    }
}
