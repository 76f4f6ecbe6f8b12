package org.pgregent.config;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFileAttributes;
import java.nio.file.attribute.PosixFilePermission;
import java.util.Optional;
import org.pgregent.host.DiskSpace;

/** Locates and checks the state directory, which holds the state that must survive a restart of the agent. */
public final class StateDirectory {

    private StateDirectory() {}

    /**
     * Returns the default state directory. It is a sibling of the data directory: on the same disk, but outside
     * PostgreSQL's files.
     */
    public static Path defaultFor(Path dataDir) {
        Path parent = dataDir.getParent();
        return (parent == null ? dataDir : parent).resolve("." + dataDir.getFileName() + ".regent");
    }

    /**
     * Returns a warning if the default state directory could be lost while the data directory survives. This happens if
     * the data directory is the mount point of a container volume. A configured state directory is not checked.
     */
    public static Optional<String> separateVolumeWarning(Path stateDir, Path dataDir) {
        if (!stateDir.equals(defaultFor(dataDir)) || !DiskSpace.isMountPoint(dataDir)) {
            return Optional.empty();
        }
        return Optional.of("The data directory " + dataDir + " is a mount point, and the state directory " + stateDir
                + " is outside it. If the state is lost, as when a container is recreated,"
                + " a partly cloned or rewound data directory"
                + " is started as if it were complete."
                + " Mount the volume one level higher, or set regent.state_dir to a directory"
                + " that is as persistent as the data");
    }

    /** Checks whether the owner of the data directory can create the state directory, for a check that root runs. */
    static Optional<String> creationProblem(Path stateDir, Path dataDir) {
        try {
            PosixFileAttributes data = Files.readAttributes(dataDir, PosixFileAttributes.class);
            PosixFileAttributes parent =
                    Files.readAttributes(stateDir.resolve("..").normalize(), PosixFileAttributes.class);
            boolean possible = Files.exists(stateDir)
                    || parent.owner().equals(data.owner())
                    || isWritableByGroupOf(data, parent)
                    || parent.permissions().contains(PosixFilePermission.OTHERS_WRITE);
            return possible
                    ? Optional.empty()
                    : Optional.of("regent.state_dir '%s' cannot be created by %s: run install -d -m 700 -o %2$s %1$s"
                            .formatted(stateDir, data.owner().getName()));
        } catch (IOException notOnThisHost) {
            return Optional.empty();
        }
    }

    public static Optional<String> accessProblem(Path directory) {
        String user = System.getProperty("user.name");
        Path existing = directory;
        while (!Files.exists(existing, LinkOption.NOFOLLOW_LINKS) && existing.getParent() != null) {
            existing = existing.getParent();
        }
        if (Files.isDirectory(existing) && Files.isWritable(existing) && Files.isExecutable(existing)) {
            return Optional.empty();
        }
        String why = Files.isDirectory(existing)
                ? existing + " is not writable by " + user
                : existing + " is not a directory";
        return Optional.of(
                existing.equals(directory)
                        ? "cannot be used because " + why
                                + ": make the agent's user its owner, or specify another directory"
                        : "cannot be created because " + why + ": create it for the agent's user (install -d -m 700 -o "
                                + user + " " + directory + "), or specify another directory");
    }

    private static boolean isWritableByGroupOf(PosixFileAttributes data, PosixFileAttributes parent) {
        return parent.group().equals(data.group()) && parent.permissions().contains(PosixFilePermission.GROUP_WRITE);
    }
}
