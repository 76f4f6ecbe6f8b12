package org.pgregent.dcs.testkit;

import java.io.IOException;
import java.net.BindException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.nio.channels.FileChannel;
import java.nio.channels.OverlappingFileLockException;
import java.nio.file.FileAlreadyExistsException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.ThreadLocalRandom;

/**
 * Allocates free loopback ports for tests. The ports are below Linux's ephemeral range, so an outgoing connection
 * cannot take the port of a server that is temporarily stopped.
 *
 * <p>A port stays reserved until the test process exits: the process locks one byte per port in a shared file, and the
 * kernel releases the locks on exit. Tests in parallel JVMs therefore never get the same port.
 */
public final class FreePorts {

    private static final int FIRST = 12_000;
    private static final int END_EXCLUSIVE = 32_000;
    private static final int TRIES_MAX = 1000;

    private FreePorts() {}

    /**
     * Holds the lock file. The channel is never closed, because closing any channel on a file releases all the
     * process's locks on it.
     */
    private static final class Claims {
        private static final FileChannel FILE = open();

        private static FileChannel open() {
            Path file = Path.of("/tmp", "pgregent-ports");
            try {
                if (Files.notExists(file)) {
                    createWorldWritable(file);
                }
                return FileChannel.open(file, StandardOpenOption.WRITE);
            } catch (IOException e) {
                throw new java.io.UncheckedIOException(
                        "could not open the lock file for test ports, " + file + "; delete it and retry", e);
            }
        }

        /**
         * Creates the lock file, writable by all users, because root and postgres may run tests concurrently. The file
         * gets its final name only after its permissions are set, and is never replaced.
         */
        private static void createWorldWritable(Path file) throws IOException {
            Path draft = Files.createTempFile(file.getParent(), "pgregent-ports", null);
            try {
                Files.setPosixFilePermissions(draft, PosixFilePermissions.fromString("rw-rw-rw-"));
                Files.createLink(file, draft);
            } catch (FileAlreadyExistsException anotherWasFaster) {
                // Another process created the lock file first; use that file.
            } finally {
                Files.delete(draft);
            }
        }

        static boolean claim(int port) throws IOException {
            try {
                return FILE.tryLock(port, 1, false) != null;
            } catch (OverlappingFileLockException ours) {
                return false;
            }
        }
    }

    public static int take() throws IOException {
        return take(1).get(0);
    }

    /** Reserves and returns the given number of distinct free ports. */
    public static List<Integer> take(int count) throws IOException {
        List<Integer> ports = new ArrayList<>();
        for (int i = 0; i < count; i++) {
            ports.add(any());
        }
        return ports;
    }

    private static int any() throws IOException {
        for (int tries = 0; tries < TRIES_MAX; tries++) {
            int port = ThreadLocalRandom.current().nextInt(FIRST, END_EXCLUSIVE);
            if (Claims.claim(port) && isFree(port)) {
                return port;
            }
        }
        throw new BindException(
                "found no free port between " + FIRST + " and " + END_EXCLUSIVE + " in " + TRIES_MAX + " attempts");
    }

    private static boolean isFree(int port) throws IOException {
        try (ServerSocket socket = new ServerSocket(port, 1, InetAddress.getLoopbackAddress())) {
            return socket.isBound();
        } catch (BindException taken) {
            return false;
        }
    }
}
