package org.pgregent.host;

import java.io.IOException;
import java.nio.channels.Channels;
import java.nio.channels.FileChannel;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.nio.file.StandardOpenOption;
import java.nio.file.attribute.GroupPrincipal;
import java.nio.file.attribute.PosixFileAttributeView;
import java.nio.file.attribute.PosixFilePermission;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.Optional;
import java.util.Set;

/** Writes files atomically: even after a crash or on a full disk, a file has its old or its complete new content. */
public final class AtomicFiles {

    public static final Set<PosixFilePermission> PRIVATE_FILE = PosixFilePermissions.fromString("rw-------");
    public static final Set<PosixFilePermission> PRIVATE_DIRECTORY = PosixFilePermissions.fromString("rwx------");
    public static final Set<PosixFilePermission> GROUP_FILE = PosixFilePermissions.fromString("rw-r-----");

    private AtomicFiles() {}

    /** Replaces the file atomically. Returns false, without writing, if it already has this content. */
    public static boolean write(Path file, String content, Set<PosixFilePermission> mode) throws IOException {
        return write(file, content.getBytes(StandardCharsets.UTF_8), mode);
    }

    public static boolean write(Path file, byte[] content, Set<PosixFilePermission> mode) throws IOException {
        if (Files.isRegularFile(file) && hasContent(file, content)) {
            return false;
        }
        overwrite(file, content, mode, Optional.empty());
        return true;
    }

    /** Replaces the file whatever its content is, so that it also gets this mode and group. */
    public static void overwrite(
            Path file, byte[] content, Set<PosixFilePermission> mode, Optional<GroupPrincipal> group)
            throws IOException {
        Path draft = draftOf(file);
        try {
            try (FileChannel channel = create(draft, content)) {
                PosixFileAttributeView attributes =
                        Files.getFileAttributeView(draft, PosixFileAttributeView.class, LinkOption.NOFOLLOW_LINKS);
                if (group.isPresent()) {
                    attributes.setGroup(group.get());
                }
                attributes.setPermissions(mode);
                channel.force(true);
            }
            rename(draft, file);
        } finally {
            Files.deleteIfExists(draft);
        }
    }

    /** Replaces a private file without waiting for the disk. Use this for a cache, which a power failure may lose. */
    public static void writeUnsynced(Path file, byte[] content) throws IOException {
        Path draft = draftOf(file);
        create(draft, content).close();
        Files.move(draft, file, StandardCopyOption.ATOMIC_MOVE);
    }

    /** Renames a file or a directory durably. It replaces an existing file, and never copies. */
    public static void rename(Path from, Path to) throws IOException {
        Files.move(from, to, StandardCopyOption.ATOMIC_MOVE);
        Path source = from.toAbsolutePath().getParent();
        Path target = to.toAbsolutePath().getParent();
        sync(target);
        if (!source.equals(target)) {
            sync(source);
        }
    }

    /** Renames without waiting for the disk. After many such calls, {@link #sync} the directory once. */
    public static void renameUnsynced(Path from, Path to) throws IOException {
        Files.move(from, to, StandardCopyOption.ATOMIC_MOVE);
    }

    private static Path draftOf(Path file) {
        return file.resolveSibling(file.getFileName() + ".new");
    }

    /** The file is created and opened in one step, so that the directory's owner cannot put a link in its place. */
    private static FileChannel create(Path file, byte[] content) throws IOException {
        Files.deleteIfExists(file);
        FileChannel channel = FileChannel.open(
                file,
                Set.of(StandardOpenOption.CREATE_NEW, StandardOpenOption.WRITE),
                PosixFilePermissions.asFileAttribute(PRIVATE_FILE));
        try {
            Channels.newOutputStream(channel).write(content);
            return channel;
        } catch (IOException e) {
            channel.close();
            throw e;
        }
    }

    private static boolean hasContent(Path file, byte[] wanted) throws IOException {
        return Files.size(file) == wanted.length && java.util.Arrays.equals(Files.readAllBytes(file), wanted);
    }

    /** Fsyncs a directory, so that the creation, renaming and deletion of its files are durable. */
    public static void sync(Path directory) throws IOException {
        try (FileChannel channel = FileChannel.open(directory, StandardOpenOption.READ)) {
            channel.force(true);
        }
    }

    /** Returns the mode for files in the data directory: 0640 if the directory allows group access, else 0600. */
    public static Set<PosixFilePermission> modeIn(Path dataDir) throws IOException {
        Set<PosixFilePermission> permissions = Files.getPosixFilePermissions(dataDir);
        boolean group = permissions.contains(PosixFilePermission.GROUP_READ)
                && permissions.contains(PosixFilePermission.GROUP_EXECUTE);
        return group ? GROUP_FILE : PRIVATE_FILE;
    }

    public static void createPrivateDirectory(Path directory) throws IOException {
        Files.createDirectories(directory, PosixFilePermissions.asFileAttribute(PRIVATE_DIRECTORY));
        Files.setPosixFilePermissions(directory, PRIVATE_DIRECTORY);
    }
}
