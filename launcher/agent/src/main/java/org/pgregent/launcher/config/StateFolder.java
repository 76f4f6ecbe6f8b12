package org.pgregent.launcher.config;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.Path;
import java.util.Optional;

/** Where an agent keeps what must outlive it. */
public final class StateFolder {

    private StateFolder() {}

    /** Beside the data, so that both are on the same disk; PostgreSQL wants its own folder for itself. */
    public static Path usual(Path dataDir) {
        Path parent = dataDir.getParent();
        return (parent == null ? dataDir : parent).resolve("." + dataDir.getFileName() + ".regent");
    }

    /**
     * A warning if the state folder may be lost while the data stays. Example: the data folder is itself the volume of a
     * container, so what lies beside it belongs to the container. Not if the configuration names a folder.
     */
    public static Optional<String> severed(Path folder, Path dataDir) {
        if (!folder.equals(usual(dataDir)) || !isMountPoint(dataDir)) {
            return Optional.empty();
        }
        return Optional.of("the data folder " + dataDir + " is a file system of its own, and " + folder
                + " is not on it: if that is lost, as with a container made anew, a half copied or half rewound data folder is"
                + " started as if it were whole. Mount the volume one folder higher, or let regent.state_dir name a folder that"
                + " lasts as long as the data");
    }

    /** False if that cannot be told. */
    public static boolean isMountPoint(Path folder) {
        try {
            // A bind mount may have the same device as its parent, so only this list tells.
            String name = folder.toRealPath().toString().replace(" ", "\\040");
            return new String(Files.readAllBytes(Path.of("/proc/self/mounts")), StandardCharsets.UTF_8)
                    .lines()
                    .anyMatch(line -> line.split(" ", 3)[1].equals(name));
        } catch (IOException cannotTell) {
            return false;
        }
    }

    /** Why this user cannot keep anything there, and what to do; empty if nothing is in the way. */
    public static Optional<String> obstacle(Path folder) {
        String user = System.getProperty("user.name");
        Path there = folder;
        while (!Files.exists(there, LinkOption.NOFOLLOW_LINKS) && there.getParent() != null) {
            there = there.getParent();
        }
        if (Files.isDirectory(there) && Files.isWritable(there) && Files.isExecutable(there)) {
            return Optional.empty();
        }
        String why = Files.isDirectory(there) ? there + " is closed to " + user : there + " is not a folder";
        return Optional.of(
                there.equals(folder)
                        ? "cannot be used, for " + why + ": give it to the agent's user, or name another folder there"
                        : "cannot be made, for " + why + ": make it for the agent's user (install -d -m 700 -o " + user
                                + " " + folder + "), or name another folder there");
    }
}
