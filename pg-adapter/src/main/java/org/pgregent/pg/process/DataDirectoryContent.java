package org.pgregent.pg.process;

import java.io.IOException;
import java.io.InputStream;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.file.DirectoryStream;
import java.nio.file.FileVisitResult;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.nio.file.SimpleFileVisitor;
import java.nio.file.StandardCopyOption;
import java.nio.file.attribute.BasicFileAttributes;
import java.nio.file.attribute.FileTime;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.ArrayList;
import java.util.List;
import org.pgregent.host.AtomicFiles;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** File operations on a data directory and on the WAL and tablespace directories that it links to. */
public record DataDirectoryContent(Path dataDir) {

    private static final Logger LOG = LoggerFactory.getLogger(DataDirectoryContent.class);

    /** Whether the directory is missing or empty, ignoring dot files and lost+found. */
    static boolean isEmpty(Path directory) throws IOException {
        try (DirectoryStream<Path> entries = Files.newDirectoryStream(directory)) {
            for (Path entry : entries) {
                String name = entry.getFileName().toString();
                if (!name.startsWith(".") && !name.equals("lost+found")) {
                    return false;
                }
            }
            return true;
        } catch (NoSuchFileException notThere) {
            return true;
        }
    }

    void deleteIfEmpty() {
        try {
            if (!Files.isSymbolicLink(dataDir)) {
                Files.deleteIfExists(dataDir);
            }
        } catch (IOException e) {
            LOG.debug(
                    "Cannot remove the data directory {}:"
                            + " it is a mount point, is not empty, or its parent is not writable",
                    dataDir,
                    e);
        }
    }

    boolean cannotBeRenamed() {
        return isMountPoint() || !Files.isWritable(dataDir.getParent());
    }

    private boolean isMountPoint() {
        try {
            return !Files.getAttribute(dataDir, "unix:dev").equals(Files.getAttribute(dataDir.getParent(), "unix:dev"));
        } catch (IOException e) {
            LOG.debug("Cannot determine whether {} is a mount point", dataDir, e);
            return false;
        }
    }

    Path pgControl() {
        return dataDir.resolve("global/pg_control");
    }

    /** Whether pg_control exists. Throws if that is unknown, so that an inaccessible file never counts as missing. */
    boolean hasControl() throws IOException {
        if (Files.exists(pgControl())) {
            return true;
        }
        if (Files.notExists(pgControl())) {
            return false;
        }
        throw new IOException("cannot determine whether " + pgControl() + " exists");
    }

    /** Deletes pg_control. Call this before deleting other files, so that partial data never looks complete. */
    void deleteControl() throws IOException {
        if (Files.deleteIfExists(pgControl())) {
            AtomicFiles.sync(pgControl().getParent());
        }
    }

    /** Renames pg_control after a failed clone. An operator can rename it back if the data is still intact. */
    void hideControl() throws IOException {
        if (hasControl()) {
            Files.move(pgControl(), hiddenControl(), StandardCopyOption.REPLACE_EXISTING);
            AtomicFiles.sync(pgControl().getParent());
        }
    }

    /** Returns where {@link #hideControl} puts pg_control: not in global/, where pg_basebackup rejects stray files. */
    Path hiddenControl() {
        return dataDir.resolve("pg_control.unfinished");
    }

    /** Returns the ctime of pg_control. Unlike the modification time, it cannot be preserved by a copy. */
    FileTime controlChanged() throws IOException {
        return (FileTime) Files.getAttribute(pgControl(), "unix:ctime");
    }

    /** Whether a server was started after this time, judging by postmaster.opts, which initdb does not write. */
    boolean wasStartedSince(FileTime time) throws IOException {
        Path options = dataDir.resolve("postmaster.opts");
        return Files.exists(options) && Files.getLastModifiedTime(options).compareTo(time) > 0;
    }

    /**
     * Returns the cluster's creation time in epoch seconds, or 0 if it has no system identifier yet. The time is the
     * upper half of the identifier, which occupies the first 8 bytes of pg_control.
     */
    long createdAtSecond() throws IOException {
        try (InputStream in = Files.newInputStream(pgControl())) {
            byte[] identifier = in.readNBytes(Long.BYTES);
            return identifier.length < Long.BYTES
                    ? 0
                    : ByteBuffer.wrap(identifier).order(ByteOrder.nativeOrder()).getLong() >>> 32;
        }
    }

    /** Empties the data directory, its linked WAL directory, and this cluster's part of each tablespace. */
    void emptyWithLinkTargets() throws IOException {
        deleteControl();
        if (isWalElsewhere()) {
            empty(wal().toRealPath());
        }
        for (Path link : tablespaces()) {
            emptyTablespace(link, versionPrefix());
        }
        empty(dataDir);
    }

    /** Renames the linked WAL directory and this cluster's part of each tablespace, and updates the links. */
    void setLinkTargetsAside() throws IOException {
        if (isWalElsewhere()) {
            Path target = wal().toRealPath();
            relink(wal(), Files.move(target, aside(target)));
        }
        for (Path link : tablespaces()) {
            Path target = link.toRealPath();
            List<Path> own = ofVersion(target, versionPrefix());
            if (!own.isEmpty()) {
                Path aside = Files.createDirectory(
                        aside(target), PosixFilePermissions.asFileAttribute(AtomicFiles.PRIVATE_DIRECTORY));
                for (Path directory : own) {
                    Files.move(directory, aside.resolve(directory.getFileName()));
                }
                relink(link, aside);
            }
        }
    }

    private static void relink(Path link, Path target) throws IOException {
        LOG.warn("Moved the data behind the symbolic link {} to {}; updating the link", link, target);
        Path next = link.resolveSibling(link.getFileName() + ".new");
        Files.deleteIfExists(next);
        Files.createSymbolicLink(next, target);
        AtomicFiles.rename(next, link);
    }

    static Path aside(Path directory) {
        for (int number = 1; ; number++) {
            Path aside =
                    directory.resolveSibling(directory.getFileName() + ".failed" + (number == 1 ? "" : "." + number));
            if (!Files.exists(aside, LinkOption.NOFOLLOW_LINKS)) {
                return aside;
            }
        }
    }

    private Path wal() {
        return dataDir.resolve("pg_wal");
    }

    private boolean isWalElsewhere() {
        return Files.isSymbolicLink(wal()) && Files.isDirectory(wal());
    }

    private List<Path> tablespaces() throws IOException {
        List<Path> links = new ArrayList<>();
        Path spaces = dataDir.resolve("pg_tblspc");
        if (Files.isDirectory(spaces)) {
            try (DirectoryStream<Path> entries = Files.newDirectoryStream(spaces)) {
                for (Path entry : entries) {
                    if (Files.isSymbolicLink(entry) && Files.isDirectory(entry)) {
                        links.add(entry);
                    }
                }
            }
        }
        return links;
    }

    /**
     * Returns the name prefix of this cluster's subdirectory in a tablespace. Example: PostgreSQL 15 uses
     * {@code PG_15_202209061}, while the cluster it was upgraded from still has {@code PG_14_202107181} in the same
     * tablespace.
     */
    private String versionPrefix() throws IOException {
        Path version = dataDir.resolve("PG_VERSION");
        // Without PG_VERSION this cluster's subdirectory is unknown, so return a prefix that matches nothing.
        return Files.exists(version) ? "PG_" + Files.readString(version).strip() + "_" : "no version";
    }

    private static List<Path> ofVersion(Path tablespace, String prefix) throws IOException {
        try (DirectoryStream<Path> entries = Files.newDirectoryStream(
                tablespace,
                entry -> entry.getFileName().toString().startsWith(prefix)
                        && Files.isDirectory(entry, LinkOption.NOFOLLOW_LINKS))) {
            List<Path> found = new ArrayList<>();
            entries.forEach(found::add);
            return found;
        }
    }

    static void emptyTablespace(Path tablespace, String prefix) throws IOException {
        for (Path directory : ofVersion(tablespace.toRealPath(), prefix)) {
            empty(directory);
            Files.delete(directory);
        }
    }

    /** Deletes the content of the directory, except lost+found, without following symbolic links. */
    public static void empty(Path directory) throws IOException {
        Files.walkFileTree(directory.toRealPath(), new SimpleFileVisitor<>() {
            private final Path top = directory.toRealPath();

            @Override
            public FileVisitResult preVisitDirectory(Path dir, BasicFileAttributes attributes) {
                return dir.equals(top.resolve("lost+found")) ? FileVisitResult.SKIP_SUBTREE : FileVisitResult.CONTINUE;
            }

            @Override
            public FileVisitResult visitFile(Path file, BasicFileAttributes attributes) throws IOException {
                Files.delete(file);
                return FileVisitResult.CONTINUE;
            }

            @Override
            public FileVisitResult postVisitDirectory(Path dir, IOException problem) throws IOException {
                if (problem != null) {
                    throw problem;
                }
                if (!dir.equals(top)) {
                    Files.delete(dir);
                }
                return FileVisitResult.CONTINUE;
            }
        });
    }
}
