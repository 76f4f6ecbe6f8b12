package org.pgregent.launcher.log;

import java.io.FileOutputStream;
import java.io.IOException;
import java.io.OutputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.nio.file.attribute.PosixFilePermission;
import java.util.EnumSet;
import java.util.OptionalInt;
import java.util.Set;

/** A log file that is rotated by size. It keeps {@code kept} old files; 0 disables rotation. Not thread-safe. */
final class LogFile extends OutputStream {

    private final Path file;
    private final OptionalInt mode;
    private final int kept;
    private final long maxBytes;
    private OutputStream out;
    private long size;

    /** Opens the log file. {@code mode} is its permissions, such as 0640, or empty to use the umask. */
    LogFile(Path file, OptionalInt mode, int kept, long maxBytes) throws IOException {
        this.file = file;
        this.mode = mode;
        this.kept = kept;
        this.maxBytes = maxBytes;
        this.out = open();
    }

    /** Uses a FileOutputStream, because a FileChannel would be closed when the writer thread is interrupted. */
    private OutputStream open() throws IOException {
        OutputStream opened = new FileOutputStream(file.toFile(), true);
        try {
            if (mode.isPresent()) {
                Files.setPosixFilePermissions(file, permissions(mode.getAsInt()));
            }
            size = Files.size(file);
            return opened;
        } catch (IOException e) {
            opened.close();
            throw e;
        }
    }

    private static Set<PosixFilePermission> permissions(int mode) {
        Set<PosixFilePermission> permissions = EnumSet.noneOf(PosixFilePermission.class);
        PosixFilePermission[] fromTheLeft = PosixFilePermission.values();
        for (int i = 0; i < fromTheLeft.length; i++) {
            if ((mode & (0400 >> i)) != 0) {
                permissions.add(fromTheLeft[i]);
            }
        }
        return permissions;
    }

    @Override
    public void write(int b) throws IOException {
        write(new byte[] {(byte) b}, 0, 1);
    }

    /** Rotates the file before writing, so that a line is never split across two files. */
    @Override
    public void write(byte[] bytes, int offset, int length) throws IOException {
        if (kept > 0 && size > 0 && size + length > maxBytes) {
            roll();
        }
        out.write(bytes, offset, length);
        size += length;
    }

    private void roll() throws IOException {
        out.close();
        try {
            for (int i = kept - 1; i >= 0; i--) {
                Path from = i == 0 ? file : numbered(i);
                if (Files.exists(from)) {
                    Files.move(from, numbered(i + 1), StandardCopyOption.REPLACE_EXISTING);
                }
            }
        } finally {
            // Reopen the file even if renaming failed; it then keeps growing.
            out = open();
        }
    }

    private Path numbered(int number) {
        return file.resolveSibling(file.getFileName() + "." + number);
    }

    @Override
    public void close() throws IOException {
        out.close();
    }
}
