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
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** What lies in a data folder, and where its links lead. */
public record FolderContent(Path dataDir) {

    private static final Logger LOG = LoggerFactory.getLogger(FolderContent.class);

    /** Dot files and a file system's lost+found do not count. */
    static boolean isEmpty(Path folder) throws IOException {
        try (DirectoryStream<Path> entries = Files.newDirectoryStream(folder)) {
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

    void deleteEmptyFolder() {
        try {
            if (!Files.isSymbolicLink(dataDir)) {
                Files.deleteIfExists(dataDir);
            }
        } catch (IOException e) {
            LOG.debug(
                    "the data folder {} stays: it is a mount point, holds something, or its parent is not ours",
                    dataDir,
                    e);
        }
    }

    /** Whether the folder cannot be renamed. */
    boolean isFixed() {
        return isMountPoint() || !Files.isWritable(dataDir.getParent());
    }

    private boolean isMountPoint() {
        try {
            return !Files.getAttribute(dataDir, "unix:dev").equals(Files.getAttribute(dataDir.getParent(), "unix:dev"));
        } catch (IOException e) {
            LOG.debug("cannot tell whether {} is a mount point", dataDir, e);
            return false;
        }
    }

    Path pgControl() {
        return dataDir.resolve("global/pg_control");
    }

    /** @throws IOException if that cannot be told: an unreadable file is not a missing one */
    boolean hasControl() throws IOException {
        if (Files.exists(pgControl())) {
            return true;
        }
        if (Files.notExists(pgControl())) {
            return false;
        }
        throw new IOException("cannot tell whether " + pgControl() + " exists");
    }

    /** On the disk before anything else is deleted: where a pg_control lies, the rest is there too. */
    void deleteControl() throws IOException {
        if (Files.deleteIfExists(pgControl())) {
            AtomicFiles.sync(pgControl().getParent());
        }
    }

    /** As {@link #deleteControl}, but a person can still rename it back, if a failed copy had changed nothing yet. */
    void hideControl() throws IOException {
        if (hasControl()) {
            Files.move(pgControl(), hiddenControl(), StandardCopyOption.REPLACE_EXISTING);
            AtomicFiles.sync(pgControl().getParent());
        }
    }

    /** Not in global/: pg_basebackup of a server with checksums refuses unknown names there. */
    Path hiddenControl() {
        return dataDir.resolve("pg_control.unfinished");
    }

    /** When its inode last changed, which a copy that keeps the time of modification cannot set back. */
    FileTime controlChanged() throws IOException {
        return (FileTime) Files.getAttribute(pgControl(), "unix:ctime");
    }

    /** postmaster.opts is written at each start of a server; initdb and single-user mode write none. */
    boolean wasStartedSince(FileTime time) throws IOException {
        Path options = dataDir.resolve("postmaster.opts");
        return Files.exists(options) && Files.getLastModifiedTime(options).compareTo(time) > 0;
    }

    /** When the cluster was made: its system identifier, the first 8 bytes of pg_control, begins with that. 0 if it has none yet. */
    long createdAtSecond() throws IOException {
        try (InputStream in = Files.newInputStream(pgControl())) {
            byte[] identifier = in.readNBytes(Long.BYTES);
            return identifier.length < Long.BYTES
                    ? 0
                    : ByteBuffer.wrap(identifier).order(ByteOrder.nativeOrder()).getLong() >>> 32;
        }
    }

    /** Together with what its links to WAL and tablespaces lead to. */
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

    /**
     * Renames the folder of WAL, and moves this cluster's part of its tablespaces to a new folder beside them. The links lead there
     * then.
     */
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
                        aside(target), PosixFilePermissions.asFileAttribute(AtomicFiles.PRIVATE_FOLDER));
                for (Path folder : own) {
                    Files.move(folder, aside.resolve(folder.getFileName()));
                }
                relink(link, aside);
            }
        }
    }

    private static void relink(Path link, Path target) throws IOException {
        LOG.warn("{} leads to {} now", link, target);
        Path next = link.resolveSibling(link.getFileName() + ".new");
        Files.deleteIfExists(next);
        Files.createSymbolicLink(next, target);
        Files.move(next, link, StandardCopyOption.ATOMIC_MOVE, StandardCopyOption.REPLACE_EXISTING);
    }

    /** A name beside the folder that is free. */
    static Path aside(Path folder) {
        for (int number = 1; ; number++) {
            Path aside = folder.resolveSibling(folder.getFileName() + ".failed" + (number == 1 ? "" : "." + number));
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

    /** The links to tablespaces that are there. */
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
     * How the folder in a tablespace begins that belongs to this cluster. Example: PostgreSQL 15 has {@code PG_15_202209061}, and the
     * cluster it was upgraded from still has {@code PG_14_202107181} beside it.
     */
    private String versionPrefix() throws IOException {
        Path version = dataDir.resolve("PG_VERSION");
        // Without the file no folder is known to be this cluster's, and none begins with this.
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

    /** Deletes the folders in it whose names begin like that, and nothing that lies beside them. */
    static void emptyTablespace(Path tablespace, String prefix) throws IOException {
        for (Path folder : ofVersion(tablespace.toRealPath(), prefix)) {
            empty(folder);
            Files.delete(folder);
        }
    }

    /** Deletes what is in it, following no links. */
    public static void empty(Path folder) throws IOException {
        Files.walkFileTree(folder.toRealPath(), new SimpleFileVisitor<>() {
            private final Path top = folder.toRealPath();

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
