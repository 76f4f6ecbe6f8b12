package org.pgregent.soak.machine;

import java.io.IOException;
import java.nio.file.Path;

/** A small ext4 file system in a sparse file. */
record Disk(Path mountPoint) {

    /** Creates an empty file system, and mounts it. */
    void format() throws IOException, InterruptedException {
        run("""
                mkdir -p "$1"; rm -f "$1.img"; truncate -s 3G "$1.img"
                mkfs.ext4 -q -m 0 "$1.img"; mount -o loop "$1.img" "$1"
                """);
    }

    /**
     * Discards writes that were not flushed to disk, as a power failure does. Despite its name, xfs_io works on ext4.
     */
    void losePower() throws IOException, InterruptedException {
        run("""
                (cd "$1"; mountpoint -q .; xfs_io -x -c shutdown .)
                umount "$1"; mount -o loop "$1.img" "$1"
                """);
    }

    void unmount() throws IOException, InterruptedException {
        run("""
                ! mountpoint -q "$1" || umount "$1"
                """);
    }

    private void run(String script) throws IOException, InterruptedException {
        Command.onHost(script, mountPoint).succeeds();
    }
}
