package org.pgregent.dcs.zookeeper;

import java.io.IOException;
import java.io.StringWriter;
import java.nio.channels.FileChannel;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.nio.file.StandardOpenOption;
import java.nio.file.attribute.PosixFilePermissions;
import java.time.Instant;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;
import java.util.Properties;
import java.util.stream.Stream;
import org.apache.zookeeper.server.persistence.Util;
import org.apache.zookeeper.server.quorum.QuorumPeer;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The files of a server that say who belongs to the quorum. ZooKeeper writes a new one with each list it has agreed on, named
 * after the list's version, and one for a list that is only proposed; it never deletes an old one, and starts from whichever it
 * is told to. Here that is always the highest.
 */
final class QuorumFiles {

    private static final Logger LOG = LoggerFactory.getLogger(QuorumFiles.class);

    private static final String STATIC = "quorum.properties";
    private static final String DYNAMIC = STATIC + ".dynamic";
    private static final int KEPT = 3;

    private final Path folder;
    private final Path data;

    /** @param data where ZooKeeper keeps its snapshots */
    QuorumFiles(Path folder, Path data) {
        this.folder = folder;
        this.data = data;
    }

    /** What this server last knew to be agreed on, if it ever did. */
    Optional<QuorumView> stored() throws IOException {
        List<Path> all = versioned();
        if (all.isEmpty()) {
            return Optional.empty();
        }
        Path highest = all.get(0);
        QuorumView view = QuorumView.parse(Files.readString(highest));
        return Optional.of(new QuorumView(version(highest), view.servers()));
    }

    /** Whether it ever was part of a quorum. Before that a server that has run has files too, but its epoch is 0. */
    boolean hasData() throws IOException {
        Path epoch = data.resolve("version-2").resolve(QuorumPeer.CURRENT_EPOCH_FILENAME);
        return Files.exists(epoch) && Long.parseLong(Files.readString(epoch).trim()) > 0;
    }

    /**
     * Removes what can keep an empty server out for ever: an epoch higher than the leader's, or a copy of the leader's data that was not
     * finished. The server has acknowledged nothing of that.
     */
    void forgetVainAttempts() throws IOException {
        Path versions = data.resolve("version-2");
        if (hasData() || !Files.exists(versions.resolve(QuorumPeer.CURRENT_EPOCH_FILENAME))) {
            return;
        }
        Files.deleteIfExists(versions.resolve(QuorumPeer.ACCEPTED_EPOCH_FILENAME));
        try (Stream<Path> all = Files.list(versions)) {
            for (Path copy : all.filter(QuorumFiles::isOfAnEpoch).toList()) {
                // It may also be a snapshot that an operator has put there.
                Path aside = folder.resolve("unused-" + copy.getFileName());
                Files.move(copy, aside, StandardCopyOption.REPLACE_EXISTING);
                LOG.warn(
                        "{} does not fit the epoch files beside it, and was moved to {}. To restore a server, copy its whole folder",
                        copy,
                        aside);
            }
        }
    }

    /**
     * Makes this server empty, as after a lost disk, by renaming the directories with its transaction logs, snapshots and epochs. The server
     * ID and the agreed list of servers stay.
     *
     * <p>The order makes a crash harmless: {@link EmbeddedPeer#prepareFolders} refuses a server that has an epoch but no log directory.
     *
     * @return the new name of the directories
     */
    String setDataAside(Path logDir) throws IOException {
        String name = "damaged-" + Instant.now().getEpochSecond();
        for (Path parent : List.of(logDir, data)) {
            // The second one is gone already if both are the same directory.
            if (Files.exists(parent.resolve("version-2"))) {
                Files.move(parent.resolve("version-2"), parent.resolve(name));
                try (FileChannel directory = FileChannel.open(parent)) {
                    directory.force(true);
                }
            }
        }
        return name;
    }

    private static boolean isOfAnEpoch(Path file) {
        return Stream.of("snapshot", "log")
                .anyMatch(kind -> Util.getZxidFromName(file.getFileName().toString(), kind) >> 32 > 0);
    }

    /** By this file a person lets a server vote that has no data. */
    Path permission() {
        return folder.resolve("vote-without-data");
    }

    /** Writes what the server is to start from; returns the file that names the rest. */
    Path write(Properties fixed, QuorumView view) throws IOException {
        for (Path old : versioned().stream().skip(KEPT).toList()) {
            Files.delete(old);
        }
        boolean agreed = view.version() > 0;
        Path dynamic = folder.resolve(agreed ? DYNAMIC + "." + Long.toHexString(view.version()) : DYNAMIC);
        replace(dynamic, view.fileText());
        Properties all = new Properties();
        all.putAll(fixed);
        all.setProperty("dynamicConfigFile", dynamic.toString());
        StringWriter text = new StringWriter();
        all.store(text, null);
        Path file = folder.resolve(STATIC);
        replace(file, text.toString());
        return file;
    }

    private List<Path> versioned() throws IOException {
        try (Stream<Path> files = Files.list(folder)) {
            return files.filter(file -> version(file) > 0)
                    .sorted(Comparator.comparingLong(QuorumFiles::version).reversed())
                    .toList();
        }
    }

    /** 0 if it is none of these files. */
    private static long version(Path file) {
        String name = file.getFileName().toString();
        if (!name.startsWith(DYNAMIC + ".")) {
            return 0;
        }
        try {
            return Long.parseUnsignedLong(name.substring(DYNAMIC.length() + 1), 16);
        } catch (NumberFormatException proposedOrTemporary) {
            return 0;
        }
    }

    static void replace(Path file, String text) throws IOException {
        Path next = file.resolveSibling(file.getFileName() + ".tmp");
        Files.deleteIfExists(next);
        Files.createFile(next, PosixFilePermissions.asFileAttribute(PosixFilePermissions.fromString("rw-------")));
        Files.writeString(next, text, StandardCharsets.ISO_8859_1, StandardOpenOption.SYNC, StandardOpenOption.WRITE);
        Files.move(next, file, StandardCopyOption.ATOMIC_MOVE);
    }
}
