package org.pgregent.launcher.run;

import java.io.IOException;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.BooleanSupplier;
import org.pgregent.config.StateDirectory;
import org.pgregent.config.schema.ConfigException;
import org.pgregent.host.StateEntry;

/**
 * A file lock that allows only one agent per state directory. Two agents would share a DCS session and consume each
 * other's replies from the guard. The lock is released whenever the process exits.
 */
final class NodeLock implements AutoCloseable {

    /**
     * The lock files that this JVM has open. A second agent in the same JVM must not open the file, because closing any
     * descriptor of a file releases all locks that the process holds on it.
     */
    private static final Set<Path> OPEN = ConcurrentHashMap.newKeySet();

    private final Path file;
    private final FileChannel channel;

    private NodeLock(Path file, FileChannel channel) {
        this.file = file;
        this.channel = channel;
    }

    static NodeLock acquire(Path stateDir) throws ConfigException {
        return acquire(stateDir, () -> false);
    }

    static NodeLock acquire(Path stateDir, BooleanSupplier tryAgain) throws ConfigException {
        Optional<String> problem = StateDirectory.accessProblem(stateDir);
        if (problem.isPresent()) {
            throw new ConfigException("regent.state_dir '" + stateDir + "' " + problem.get());
        }
        try {
            if (!Files.isDirectory(stateDir)) {
                Files.createDirectories(
                        stateDir, PosixFilePermissions.asFileAttribute(PosixFilePermissions.fromString("rwx------")));
            }
            Path file = StateEntry.LOCK.in(stateDir.toRealPath());
            do {
                Optional<NodeLock> lock = tryAcquire(file);
                if (lock.isPresent()) {
                    return lock.get();
                }
            } while (tryAgain.getAsBoolean());
            throw new ConfigException("another agent is running with regent.state_dir " + stateDir
                    + ": stop it, or give this agent its own state directory");
        } catch (IOException e) {
            throw new ConfigException("regent.state_dir " + stateDir + " cannot be used: " + e);
        }
    }

    private static Optional<NodeLock> tryAcquire(Path file) throws IOException {
        if (!OPEN.add(file)) {
            return Optional.empty();
        }
        try {
            NodeLock lock =
                    new NodeLock(file, FileChannel.open(file, StandardOpenOption.CREATE, StandardOpenOption.WRITE));
            if (lock.channel.tryLock() != null) {
                return Optional.of(lock);
            }
            lock.close();
            return Optional.empty();
        } catch (IOException e) {
            OPEN.remove(file);
            throw e;
        }
    }

    @Override
    public synchronized void close() {
        if (!channel.isOpen()) {
            return;
        }
        try {
            channel.close();
        } catch (IOException e) {
            throw new java.io.UncheckedIOException(e);
        } finally {
            OPEN.remove(file);
        }
    }
}
