package org.pgregent.operations.generation;

import java.io.BufferedInputStream;
import java.io.BufferedOutputStream;
import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.io.DataInputStream;
import java.io.DataOutputStream;
import java.io.IOException;
import java.io.OutputStream;
import java.io.RandomAccessFile;
import java.nio.channels.Channels;
import java.nio.file.FileSystemException;
import java.nio.file.Files;
import java.nio.file.OpenOption;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.nio.file.attribute.BasicFileAttributes;
import java.nio.file.attribute.FileAttribute;
import java.nio.file.attribute.FileTime;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.function.BiConsumer;
import java.util.function.Consumer;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.zip.Deflater;
import java.util.zip.DeflaterOutputStream;
import java.util.zip.InflaterInputStream;
import org.pgregent.admin.protocol.PeerEndpoints.Piece;
import org.pgregent.core.model.PostgresView.Control;
import org.pgregent.core.port.PostgresException;
import org.pgregent.host.AtomicFiles;
import org.pgregent.host.DiskSpace;
import org.pgregent.pg.process.ControlData;

/**
 * The files of a stopped data directory, which other members fetch in compressed pieces. The receiver trusts no name in
 * it, and creates symbolic links only to places of its own choice.
 */
record Manifest(Path root, List<Entry> entries) {
    private static final int BLOCK = 64 << 10;
    private static final int PIECE_COMPRESSED = 512 << 10;
    private static final int PIECE_PLAIN = 64 << 20;
    private static final Pattern NAME = Pattern.compile("\\w[\\w.-]*+(/\\w[\\w.-]*+){0,9}");
    private static final Pattern RELATION =
            Pattern.compile("(base|pg_tblspc/\\d+/PG_\\w+)/\\d+/\\d+(_fsm|_vm)?(\\.\\d+)?");

    enum Type {
        DIRECTORY,
        TABLESPACE,
        FILE,
        /**
         * A file that pg_upgrade has left unchanged. It is not sent: the receiver hard-links it from its old data
         * directory.
         */
        LINK,
        /** A duplicate of a file earlier in the manifest. The receiver copies that file locally. */
        COPY
    }

    record Entry(Type type, String name, long size, String formerName) {}

    /** Returns the piece that begins at this position. */
    interface Source {
        Piece read(int entry, long offset) throws PostgresException, IOException, InterruptedException;
    }

    /**
     * Lists the files of the database, without node-specific files such as the configuration. Of the WAL segments, only
     * those with the last checkpoint are listed.
     *
     * @param shared the files that the receivers already have, each with its name in the old data directory
     */
    static Manifest of(Path root, ControlData.Listing control, Map<Identity, String> shared)
            throws IOException, PostgresException {
        Control last = control.control();
        long lsn = last.checkpoint().bytes();
        List<String> needed = List.of(
                "pg_wal/" + control.segmentOf(last.timeline(), lsn),
                "pg_wal/" + control.segmentOf(last.timeline(), lsn + Control.CHECKPOINT_BYTES_MAX));
        List<Entry> entries = new ArrayList<>();
        walk(root, (name, file) -> {
            if (file.isDirectory()) {
                boolean isTablespace = name.startsWith(NewData.TABLESPACES) && Files.isSymbolicLink(root.resolve(name));
                entries.add(new Entry(isTablespace ? Type.TABLESPACE : Type.DIRECTORY, name, 0, ""));
            } else if (!name.startsWith("pg_wal/") || name.contains(".history") || needed.contains(name)) {
                String former = shared.getOrDefault(new Identity(file), "");
                entries.add(new Entry(former.isEmpty() ? Type.FILE : Type.LINK, name, file.size(), former));
            }
        });
        entries.removeIf(entry -> entry.name().startsWith("pg_replslot/")
                || !NAME.matcher(entry.name()).matches());
        return new Manifest(root, entries);
    }

    /** Leaves out the data of unlogged relations, because a standby has only their initialization forks. */
    Manifest withoutUnloggedData() {
        Set<String> unlogged = entries.stream()
                .map(Entry::name)
                .filter(name -> name.endsWith("_init"))
                .collect(Collectors.toSet());
        if (unlogged.isEmpty()) {
            return this;
        }
        List<Entry> kept = entries.stream()
                .filter(entry -> !isUnloggedData(entry.name(), unlogged))
                .toList();
        return new Manifest(root, kept);
    }

    private static boolean isUnloggedData(String name, Set<String> initForks) {
        return isRelation(name) && initForks.contains(name.replaceFirst("(_fsm|_vm)?(\\.\\d+)?$", "_init"));
    }

    private record NameAndSize(Path fileName, long size) {}

    /**
     * Marks duplicate files, so that their content is sent only once. This shortens the downtime of an upgrade, after
     * which most catalog files are the same in all databases.
     */
    Manifest withoutDuplicates() throws IOException {
        Map<NameAndSize, String> latest = new HashMap<>();
        List<Entry> shorter = new ArrayList<>();
        for (Entry entry : entries) {
            Path file = root.resolve(entry.name());
            boolean hasRelationData = entry.type() == Type.FILE && entry.size() > 0 && isRelation(entry.name());
            if (!hasRelationData) {
                shorter.add(entry);
                continue;
            }
            String earlier = latest.put(new NameAndSize(file.getFileName(), entry.size()), entry.name());
            if (earlier != null && Files.mismatch(file, root.resolve(earlier)) < 0) {
                shorter.add(new Entry(Type.COPY, entry.name(), entry.size(), earlier));
            } else {
                shorter.add(entry);
            }
        }
        return new Manifest(root, shorter);
    }

    /** Visits the database's files by their relative names, each directory before its content. */
    private static void walk(Path root, BiConsumer<String, BasicFileAttributes> visitor)
            throws IOException, PostgresException {
        Deque<Path> left = NewData.list(root).stream()
                .filter(top -> Installation.OF_THE_DATABASE
                        .matcher(top.getFileName().toString())
                        .matches())
                .collect(Collectors.toCollection(ArrayDeque::new));
        while (!left.isEmpty()) {
            Path file = left.remove();
            BasicFileAttributes attributes = Files.readAttributes(file, BasicFileAttributes.class);
            visitor.accept(root.relativize(file).toString(), attributes);
            if (attributes.isDirectory()) {
                left.addAll(
                        file.getParent().endsWith(NewData.TABLESPACES)
                                ? NewData.ownPart(root, file)
                                : NewData.list(file));
            }
        }
    }

    private static boolean isRelation(String name) {
        return RELATION.matcher(name).matches();
    }

    /** Hard-links the files into this node's new data directory, or copies them to another file system. */
    void linkInto(NewData data) throws PostgresException, IOException, InterruptedException {
        for (Entry entry : entries) {
            Path from = root.resolve(entry.name());
            Path to = data.directory().resolve(entry.name());
            if (entry.type() != Type.FILE) {
                data.createDirectory(entry.name(), entry.type() == Type.TABLESPACE);
                continue;
            }
            try {
                Files.createLink(to, from);
            } catch (FileSystemException otherFileSystem) {
                copy(from, to);
            }
        }
    }

    private static void copy(Path from, Path to) throws IOException, PostgresException {
        requireRoom(to, Files.size(from));
        Files.copy(from, to);
    }

    Piece read(int first, long start) throws IOException {
        ByteArrayOutputStream piece = new ByteArrayOutputStream();
        Deflater deflater = new Deflater(Deflater.BEST_SPEED);
        byte[] block = new byte[BLOCK];
        int index = first;
        long offset = start;
        try (DataOutputStream out = new DataOutputStream(
                new BufferedOutputStream(new DeflaterOutputStream(piece, deflater, BLOCK), BLOCK))) {
            while (index < entries.size() && piece.size() < PIECE_COMPRESSED && out.size() < PIECE_PLAIN) {
                Entry entry = entries.get(index);
                int length = writeBlock(out, entry, offset, block);
                boolean fileContinues = length > 0 && offset + length < entry.size();
                if (fileContinues) {
                    offset += length;
                } else {
                    offset = 0;
                    index++;
                }
            }
            out.writeBoolean(false);
        } finally {
            deflater.end();
        }
        return new Piece(piece.toByteArray(), index, offset, index >= entries.size());
    }

    /** Writes the entry and, for a file, the block at this offset. Returns the length of the block. */
    private int writeBlock(DataOutputStream out, Entry entry, long offset, byte[] block) throws IOException {
        int length = entry.type() == Type.FILE ? (int) Math.min(BLOCK, entry.size() - offset) : 0;
        if (length > 0) {
            try (RandomAccessFile file =
                    new RandomAccessFile(root.resolve(entry.name()).toFile(), "r")) {
                file.seek(offset);
                file.readFully(block, 0, length);
            }
        }
        out.writeBoolean(true);
        out.writeUTF(entry.type().name());
        out.writeUTF(entry.name());
        out.writeUTF(entry.formerName());
        out.writeLong(entry.size());
        out.writeLong(offset);
        out.writeInt(length);
        out.write(block, 0, length);
        return length;
    }

    /** Fills the new data directory, which must be empty. */
    static void fetch(Source source, NewData data, Consumer<String> progress)
            throws PostgresException, IOException, InterruptedException {
        Receiver receiver = new Receiver(data);
        Piece piece = new Piece(new byte[0], 0, 0, false);
        while (!piece.last()) {
            piece = source.read(piece.nextEntry(), piece.nextOffset());
            requireRoom(data.directory(), 0);
            try (DataInputStream in = new DataInputStream(new BufferedInputStream(
                    new InflaterInputStream(new ByteArrayInputStream(piece.content())), BLOCK))) {
                while (in.readBoolean()) {
                    receiver.receiveBlock(in);
                }
            }
            // The progress is reported in steps of 256 MB.
            long megabytes = (receiver.bytes >> 28) * 256;
            progress.accept("fetching the new data" + (megabytes == 0 ? "" : ": " + megabytes + " MB"));
        }
    }

    /** Writes the fetched blocks to the new data directory. */
    private static final class Receiver {
        private static final Set<OpenOption> APPEND = Set.of(StandardOpenOption.WRITE, StandardOpenOption.APPEND);
        private static final Set<OpenOption> CREATE = Set.of(StandardOpenOption.WRITE, StandardOpenOption.CREATE_NEW);

        private final NewData data;
        private final FileAttribute<?> mode;
        private final byte[] block = new byte[BLOCK];
        private long bytes;

        /**
         * The name of the file that was created last. Blocks may be appended only to this file, because another could
         * be a hard link into the old data directory.
         */
        private String lastCreated = "";

        Receiver(NewData data) throws IOException {
            this.data = data;
            this.mode = PosixFilePermissions.asFileAttribute(AtomicFiles.modeIn(data.directory()));
        }

        void receiveBlock(DataInputStream in) throws PostgresException, IOException, InterruptedException {
            Entry entry = readEntry(in);
            long offset = in.readLong();
            boolean continues = offset > 0 && entry.name().equals(lastCreated);
            int length = in.readInt();
            in.readFully(block, 0, length);
            Path file = data.directory().resolve(entry.name());
            switch (entry.type()) {
                case DIRECTORY, TABLESPACE -> data.createDirectory(entry.name(), entry.type() == Type.TABLESPACE);
                case LINK -> link(entry, data);
                case COPY -> copy(data.directory().resolve(entry.formerName()), file);
                case FILE -> write(entry, file, continues, length);
            }
            bytes += length;
        }

        private void write(Entry entry, Path file, boolean continues, int length)
                throws PostgresException, IOException {
            if (!continues && entry.size() > PIECE_COMPRESSED) {
                requireRoom(file, entry.size());
            }
            try (OutputStream out =
                    Channels.newOutputStream(Files.newByteChannel(file, continues ? APPEND : CREATE, mode))) {
                out.write(block, 0, length);
            }
            lastCreated = entry.name();
        }
    }

    private static Entry readEntry(DataInputStream in) throws IOException, PostgresException {
        Type type = Type.valueOf(in.readUTF());
        String name = in.readUTF();
        String former = in.readUTF();
        Entry entry = new Entry(type, name, in.readLong(), former);
        boolean isInDatabase = NAME.matcher(name).matches()
                && Installation.OF_THE_DATABASE.matcher(name.split("/", 2)[0]).matches();
        if (!isInDatabase || !hasValidNamesForItsType(entry)) {
            throw new PostgresException("the manifest names a file outside the database");
        }
        return entry;
    }

    private static boolean hasValidNamesForItsType(Entry entry) {
        String name = entry.name();
        return switch (entry.type()) {
            case TABLESPACE -> name.matches("pg_tblspc/\\d+");
            case LINK, COPY -> isRelation(name) && isRelation(entry.formerName());
            case DIRECTORY, FILE ->
                !name.startsWith("pg_tblspc/") || name.matches("pg_tblspc/\\d+(/PG_\\d+_\\d+(/.*)?)?");
        };
    }

    /**
     * Hard-links a file from the old data directory into the new one. A missing free space map or visibility map is
     * skipped: they are created on demand, so a healthy standby may lack them.
     */
    private static void link(Entry entry, NewData data) throws IOException {
        Path former = data.live().resolve(entry.formerName());
        boolean isMainFork = !former.getFileName().toString().contains("_");
        if (isMainFork || Files.exists(former)) {
            Files.createLink(data.directory().resolve(entry.name()), former);
        }
    }

    private static void requireRoom(Path file, long bytes) throws IOException, PostgresException {
        Optional<String> lack = DiskSpace.lackOfRoom(file, bytes);
        if (lack.isPresent()) {
            throw new PostgresException(lack.get());
        }
    }

    /** Identifies a file and its content. All hard links to the file have the same identity. */
    record Identity(Object inode, long size, FileTime modified) {
        Identity(BasicFileAttributes file) {
            this(file.fileKey(), file.size(), file.lastModifiedTime());
        }
    }

    /** Lists the relations of a stopped server. */
    static Map<Identity, String> relations(Path dataDir) throws IOException, PostgresException {
        Map<Identity, String> found = new HashMap<>();
        walk(dataDir, (name, file) -> {
            if (isRelation(name) && file.size() > 0) {
                found.put(new Identity(file), name);
            }
        });
        return found;
    }
}
