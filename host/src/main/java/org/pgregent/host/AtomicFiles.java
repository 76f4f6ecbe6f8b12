package org.pgregent.host;

import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.nio.file.StandardOpenOption;
import java.nio.file.attribute.PosixFilePermission;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.Set;

/** Writes files atomically: even after a crash or on a full disk, a file has its old or its complete new content. */
public final class AtomicFiles {

    public static final Set<PosixFilePermission> PRIVATE_FILE = PosixFilePermissions.fromString("rw-------");
    public static final Set<PosixFilePermission> PRIVATE_DIRECTORY = PosixFilePermissions.fromString("rwx------");
    private static final Set<PosixFilePermission> GROUP_FILE = PosixFilePermissions.fromString("rw-r-----");

    private AtomicFiles() {}

    /** Replaces the file atomically. Returns false, without writing, if it already has this content. */
    public static boolean write(Path file, String content, Set<PosixFilePermission> mode) throws IOException {
        return write(file, content.getBytes(StandardCharsets.UTF_8), mode);
    }

    public static boolean write(Path file, byte[] content, Set<PosixFilePermission> mode) throws IOException {
        if (Files.isRegularFile(file) && hasContent(file, content)) {
            return false;
        }
        Path draft = file.resolveSibling(file.getFileName() + ".new");
        Files.deleteIfExists(draft);
        try {
            Files.createFile(draft, PosixFilePermissions.asFileAttribute(mode));
            Files.setPosixFilePermissions(draft, mode);
            try (FileChannel channel = FileChannel.open(draft, StandardOpenOption.WRITE)) {
                ByteBuffer bytes = ByteBuffer.wrap(content);
                while (bytes.hasRemaining()) {
                    channel.write(bytes);
                }
                channel.force(true);
            }
            Files.move(draft, file, StandardCopyOption.ATOMIC_MOVE, StandardCopyOption.REPLACE_EXISTING);
        } finally {
            Files.deleteIfExists(draft);
        }
        sync(file.toAbsolutePath().getParent());
        return true;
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
