package org.pgregent.host;

import java.io.IOException;
import java.nio.file.FileSystemLoopException;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFileAttributes;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.LinkedHashSet;
import java.util.Optional;
import java.util.Set;

/**
 * Checks that no other user can modify a file that this process will execute or trust. The file and its parent
 * directories must belong to root or the current user and must not be writable by others.
 */
public final class Ownership {

    private static final int LINKS_MAX = 40;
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

    /**
     * Checks that no untrusted user can modify the file, or any directory or symbolic link that leads to it. If no
     * problem is returned, such a user cannot redirect the path later either, so it is safe to use.
     */
    public Optional<String> findProblem(Path file) throws IOException {
        Optional<String> problem = findProblemOnTheWayTo(file);
        return problem.isPresent() ? problem : findProblem(file.toRealPath(), GROUP_WRITES | OTHERS_WRITE);
    }

    /** Checks only the directories and links that lead to the file, which need not exist. */
    public Optional<String> findProblemOnTheWayTo(Path file) throws IOException {
        for (Path step : steps(file)) {
            Optional<String> problem = findProblem(step, forbiddenOnTheWay(step));
            if (problem.isPresent()) {
                return problem;
            }
        }
        return Optional.empty();
    }

    /** Returns a symbolic link on the way to the file that belongs neither to root nor to the file's owner. */
    public static Optional<Path> findForeignLink(Path file) throws IOException {
        Object owner = Files.getAttribute(file, "unix:uid");
        for (Path step : steps(file)) {
            Object uid = Files.getAttribute(step, "unix:uid", LinkOption.NOFOLLOW_LINKS);
            if (Files.isSymbolicLink(step) && !uid.equals(0) && !uid.equals(owner)) {
                return Optional.of(step);
            }
        }
        return Optional.empty();
    }

    /**
     * Resolves the path as the kernel does, and returns each directory that it searches and each link that it follows.
     */
    private static Set<Path> steps(Path file) throws IOException {
        Set<Path> steps = new LinkedHashSet<>();
        Deque<Path> names = new ArrayDeque<>();
        file.toAbsolutePath().forEach(names::add);
        Path directory = Path.of("/");
        for (int links = 0; !names.isEmpty(); ) {
            steps.add(directory);
            Path next = directory.resolve(names.remove()).normalize();
            if (!Files.isSymbolicLink(next)) {
                directory = next;
                continue;
            }
            if (++links > LINKS_MAX) {
                throw new FileSystemLoopException(file.toString());
            }
            steps.add(next);
            Path target = Files.readSymbolicLink(next);
            for (int i = target.getNameCount() - 1; i >= 0; i--) {
                names.push(target.getName(i));
            }
            directory = target.isAbsolute() ? Path.of("/") : directory;
        }
        return steps;
    }

    /**
     * Returns the permission bits that a directory in the path must not have. A sticky directory may be world-writable,
     * because only a file's owner can replace the file there. Some distributions make directories group-writable. If
     * only root is trusted, that is accepted only for the groups root and staff, which are as powerful as root.
     */
    private int forbiddenOnTheWay(Path step) throws IOException {
        if (Files.isSymbolicLink(step) || isSticky(step)) {
            return 0;
        }
        String group =
                Files.readAttributes(step, PosixFileAttributes.class).group().getName();
        return trustedUid != 0 || group.equals("root") || group.equals("staff")
                ? OTHERS_WRITE
                : GROUP_WRITES | OTHERS_WRITE;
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
