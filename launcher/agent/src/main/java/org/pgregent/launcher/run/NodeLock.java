package org.pgregent.launcher.run;

import java.io.IOException;
import java.nio.channels.FileChannel;
import java.nio.channels.OverlappingFileLockException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.Optional;
import java.util.function.BooleanSupplier;
import org.pgregent.launcher.config.StateDirectory;
import org.pgregent.launcher.config.schema.ConfigException;

/**
 * A file lock that allows only one agent per state directory. Two agents would share a DCS session and consume each
 * other's replies from the guard. The lock is released whenever the process exits.
 */
final class NodeLock implements AutoCloseable {

    private final FileChannel channel;

    private NodeLock(FileChannel channel) {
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
        Path file = stateDir.resolve("agent.lock");
        try {
            if (!Files.isDirectory(stateDir)) {
                Files.createDirectories(
                        stateDir, PosixFilePermissions.asFileAttribute(PosixFilePermissions.fromString("rwx------")));
            }
            FileChannel channel = FileChannel.open(file, StandardOpenOption.CREATE, StandardOpenOption.WRITE);
            do {
                if (tryAcquire(channel)) {
                    return new NodeLock(channel);
                }
            } while (tryAgain.getAsBoolean());
            channel.close();
            throw new ConfigException("another agent is running with regent.state_dir " + stateDir
                    + ": stop it, or give this agent its own state directory");
        } catch (IOException e) {
            throw new ConfigException("regent.state_dir " + stateDir + " cannot be used: " + e);
        }
    }

    /** Returns false if the lock is taken, whether by another process or by this JVM (where tryLock() throws). */
    private static boolean tryAcquire(FileChannel channel) throws IOException {
        try {
            return channel.tryLock() != null;
        } catch (OverlappingFileLockException heldByThisJvm) {
            return false;
        }
    }

    @Override
    public void close() {
        try {
            channel.close();
        } catch (IOException e) {
            throw new java.io.UncheckedIOException(e);
        }
    }
}
