package org.pgregent.dcs.zookeeper.embedded;

import java.io.IOException;
import java.io.StringWriter;
import java.nio.channels.FileChannel;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.time.Instant;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;
import java.util.Properties;
import java.util.stream.Stream;
import org.apache.zookeeper.server.persistence.Util;
import org.apache.zookeeper.server.quorum.QuorumPeer;
import org.pgregent.host.AtomicFiles;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Manages the files of an embedded server. ZooKeeper writes one dynamic configuration file per committed membership,
 * named after its version, and never deletes old ones. This class starts the server from the highest version.
 */
final class QuorumFiles {

    private static final Logger LOG = LoggerFactory.getLogger(QuorumFiles.class);

    private static final String STATIC = "quorum.properties";
    private static final String DYNAMIC = STATIC + ".dynamic";

    /**
     * How many versions of the server list are kept. The agent reads the older versions to distinguish a removed server
     * from a server that joined later.
     */
    private static final int KEPT = 3;

    private final Path configDir;
    private final Path data;

    QuorumFiles(Path configDir, Path data) {
        this.configDir = configDir;
        this.data = data;
    }

    /** Returns the last committed ensemble membership that this server has stored, if any. */
    Optional<QuorumView> stored() throws IOException {
        List<Path> all = versioned();
        if (all.isEmpty()) {
            return Optional.empty();
        }
        Path highest = all.get(0);
        QuorumView view = QuorumView.parse(Files.readString(highest));
        return Optional.of(new QuorumView(version(highest), view.servers()));
    }

    /** Returns whether this server has ever been part of a quorum. Until then it may have files, but its epoch is 0. */
    boolean hasData() throws IOException {
        Path epoch = data.resolve("version-2").resolve(QuorumPeer.CURRENT_EPOCH_FILENAME);
        return Files.exists(epoch) && Long.parseLong(Files.readString(epoch).trim()) > 0;
    }

    /**
     * Removes the files of an interrupted first synchronization with the ZooKeeper leader, which could keep this server
     * from ever joining. This is safe because the server has not acknowledged any of that data.
     */
    void discardIncompleteSync() throws IOException {
        Path versions = data.resolve("version-2");
        if (hasData() || !Files.exists(versions.resolve(QuorumPeer.CURRENT_EPOCH_FILENAME))) {
            return;
        }
        Files.deleteIfExists(versions.resolve(QuorumPeer.ACCEPTED_EPOCH_FILENAME));
        try (Stream<Path> all = Files.list(versions)) {
            for (Path copy : all.filter(QuorumFiles::hasNonZeroEpoch).toList()) {
                // Move the file instead of deleting it, because it may be a snapshot that an operator has restored.
                Path aside = configDir.resolve("unused-" + copy.getFileName());
                Files.move(copy, aside, StandardCopyOption.REPLACE_EXISTING);
                LOG.warn(
                        "ZooKeeper data file {} does not match the server's epoch files"
                                + " and was moved to {}. To restore a server, copy its whole data_dir",
                        copy,
                        aside);
            }
        }
    }

    /**
     * Empties this server by renaming its log and snapshot directories, and returns their new name. The logs go first,
     * so that after a crash in between, {@link EmbeddedPeer#prepareDirectories} finds data without logs and refuses to
     * start.
     */
    String setDataAside(Path logDir) throws IOException {
        String name = "damaged-" + Instant.now().getEpochSecond();
        for (Path parent : List.of(logDir, data)) {
            // If log_dir equals data_dir, the first iteration has already moved the directory.
            if (Files.exists(parent.resolve("version-2"))) {
                Files.move(parent.resolve("version-2"), parent.resolve(name));
                try (FileChannel directory = FileChannel.open(parent)) {
                    directory.force(true);
                }
            }
        }
        return name;
    }

    private static boolean hasNonZeroEpoch(Path file) {
        return Stream.of("snapshot", "log")
                .anyMatch(kind -> Util.getZxidFromName(file.getFileName().toString(), kind) >> 32 > 0);
    }

    /** Returns the path of the file that an operator creates to let a server without data vote. */
    Path voteOverrideFile() {
        return configDir.resolve("vote-without-data");
    }

    /** Writes ZooKeeper's static and dynamic configuration files, and returns the path of the static file. */
    Path write(Properties staticProperties, QuorumView view) throws IOException {
        for (Path old : versioned().stream().skip(KEPT).toList()) {
            Files.delete(old);
        }
        boolean committed = view.version() > 0;
        Path dynamic = configDir.resolve(committed ? DYNAMIC + "." + Long.toHexString(view.version()) : DYNAMIC);
        replace(dynamic, view.fileText());
        Properties all = new Properties();
        all.putAll(staticProperties);
        all.setProperty("dynamicConfigFile", dynamic.toString());
        StringWriter text = new StringWriter();
        all.store(text, null);
        Path file = configDir.resolve(STATIC);
        replace(file, text.toString());
        return file;
    }

    private List<Path> versioned() throws IOException {
        try (Stream<Path> files = Files.list(configDir)) {
            return files.filter(file -> version(file) > 0)
                    .sorted(Comparator.comparingLong(QuorumFiles::version).reversed())
                    .toList();
        }
    }

    /** Returns the version in the name of a dynamic configuration file, or 0 for any other file. */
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
        AtomicFiles.write(file, text.getBytes(StandardCharsets.ISO_8859_1), AtomicFiles.PRIVATE_FILE);
    }
}
