package org.pgregent.it;

import java.io.IOException;
import java.io.OutputStream;
import java.nio.file.Files;
import java.nio.file.Path;

/** A small tmpfs file system for disk-full tests. Mounting it requires root. */
final class SmallDisk implements AutoCloseable {

    private final Path mountPoint;

    private SmallDisk(Path mountPoint) {
        this.mountPoint = mountPoint;
    }

    /** Mounts the file system world-writable, so that an unprivileged PostgreSQL can use it. */
    static SmallDisk at(Path mountPoint, String size) throws IOException, InterruptedException {
        run("mount", "-t", "tmpfs", "-o", "mode=0777,size=" + size, "tmpfs", mountPoint.toString());
        return new SmallDisk(mountPoint);
    }

    /** Writes to a file until the disk is full. */
    void fill(Path file) throws IOException {
        byte[] block = new byte[1 << 20];
        try (OutputStream out = Files.newOutputStream(file)) {
            while (true) {
                out.write(block);
            }
        } catch (IOException full) {
            if (Files.getFileStore(mountPoint).getUsableSpace() > 1 << 20) {
                throw full;
            }
        }
    }

    private static void run(String... command) throws IOException, InterruptedException {
        int code = new ProcessBuilder(command).inheritIO().start().waitFor();
        if (code != 0) {
            throw new IOException(String.join(" ", command) + " failed with " + code
                    + ": this test mounts a file system, which requires root and,"
                    + " in a container, the privilege to mount");
        }
    }

    @Override
    public void close() throws IOException {
        try {
            run("umount", "-l", mountPoint.toString());
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
    }
}
