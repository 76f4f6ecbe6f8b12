package org.pgregent.launcher.security;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.Path;
import java.util.Optional;

/**
 * Checks that no other user can modify a file that this process will execute or trust. The file and its parent
 * directories must belong to root or the current user and must not be writable by others.
 */
public final class Ownership {

    private static final int STICKY = 01000;
    private static final int GROUP_WRITES = 0020;
    private static final int OTHERS_WRITE = 0002;

    private final int trustedUid;

    public Ownership(int trustedUid) {
        this.trustedUid = trustedUid;
    }

    public static Ownership ofThisProcess() throws IOException {
        return new Ownership((Integer) Files.getAttribute(Path.of("/proc/self"), "unix:uid"));
    }

    public Optional<String> findProblem(Path file) throws IOException {
        Path real = file.toRealPath();
        Optional<String> problem = findProblem(real, GROUP_WRITES | OTHERS_WRITE);
        for (Path parent = real.getParent(); problem.isEmpty() && parent != null; parent = parent.getParent()) {
            // Parent directories may be group-writable, as some distributions make them. Sticky ones may even be
            // world-writable, because only the owner can replace a file there.
            problem = isSticky(parent) ? findProblem(parent, 0) : findProblem(parent, OTHERS_WRITE);
        }
        return problem;
    }

    private Optional<String> findProblem(Path file, int forbidden) throws IOException {
        int owner = (Integer) Files.getAttribute(file, "unix:uid", LinkOption.NOFOLLOW_LINKS);
        if (owner != 0 && owner != trustedUid) {
            return Optional.of(file + " belongs to the user " + Files.getOwner(file, LinkOption.NOFOLLOW_LINKS)
                    + ", who could make this agent execute arbitrary code: chown it to root"
                    + (trustedUid == 0 ? "" : ", or to the user this agent runs as"));
        }
        if ((mode(file) & forbidden) != 0) {
            return Optional.of(file + " is writable by users other than its owner (mode "
                    + Integer.toOctalString(mode(file) & 07777)
                    + "), who could make this agent execute arbitrary code: chmod "
                    + ((forbidden & GROUP_WRITES) == 0 ? "o-w" : "go-w") + " it");
        }
        return Optional.empty();
    }

    private static boolean isSticky(Path directory) throws IOException {
        return (mode(directory) & STICKY) != 0;
    }

    private static int mode(Path file) throws IOException {
        return (Integer) Files.getAttribute(file, "unix:mode", LinkOption.NOFOLLOW_LINKS);
    }
}
