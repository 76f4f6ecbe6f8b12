package org.pgregent.pg.process;

import java.io.File;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;

/**
 * The space on a file system, in bytes. Use this instead of {@link Files#getFileStore}, which fails if /proc/mounts does
 * not list the file system, as in a chroot.
 *
 * @param device equal for directories on the same file system
 * @param usable the free space, without the blocks that are reserved for root
 */
public record DiskSpace(long device, long used, long usable) {

    /** Measures the file system that contains the directory, or will contain it once it has been created. */
    public static DiskSpace of(Path directory) throws IOException {
        Path existing = directory.toAbsolutePath();
        while (Files.notExists(existing)) {
            existing = existing.getParent();
        }
        long device = (Long) Files.getAttribute(existing, "unix:dev");
        File file = existing.toFile();
        return new DiskSpace(device, file.getTotalSpace() - file.getFreeSpace(), file.getUsableSpace());
    }
}
