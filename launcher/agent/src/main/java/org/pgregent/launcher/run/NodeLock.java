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
import org.pgregent.launcher.config.ConfigException;
import org.pgregent.launcher.config.StateFolder;

/**
 * One agent per state folder: two would share a session in the store, and take each other's answers from the guard. The lock
 * goes with the process, however that ends.
 */
final class NodeLock implements AutoCloseable {

    private final FileChannel channel;

    private NodeLock(FileChannel channel) {
        this.channel = channel;
    }

    static NodeLock take(Path stateDir) throws ConfigException {
        return take(stateDir, () -> false);
    }

    /** @param tryAgain is asked each time the lock is found taken */
    static NodeLock take(Path stateDir, BooleanSupplier tryAgain) throws ConfigException {
        Optional<String> obstacle = StateFolder.obstacle(stateDir);
        if (obstacle.isPresent()) {
            throw new ConfigException("regent.state_dir '" + stateDir + "' " + obstacle.get());
        }
        Path file = stateDir.resolve("agent.lock");
        try {
            if (!Files.isDirectory(stateDir)) {
                Files.createDirectories(
                        stateDir, PosixFilePermissions.asFileAttribute(PosixFilePermissions.fromString("rwx------")));
            }
            FileChannel channel = FileChannel.open(file, StandardOpenOption.CREATE, StandardOpenOption.WRITE);
            do {
                if (isFree(channel)) {
                    return new NodeLock(channel);
                }
            } while (tryAgain.getAsBoolean());
            channel.close();
            throw new ConfigException("another agent is running with regent.state_dir " + stateDir
                    + ": stop it, or give this one a folder of its own");
        } catch (IOException e) {
            throw new ConfigException("regent.state_dir " + stateDir + " cannot be used: " + e);
        }
    }

    /** Takes it if it is; within one program Java itself says that it is not, in another way. */
    private static boolean isFree(FileChannel channel) throws IOException {
        try {
            return channel.tryLock() != null;
        } catch (OverlappingFileLockException takenByThisProgram) {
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
