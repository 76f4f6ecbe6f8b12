package org.pgregent.operations.generation;

import java.io.File;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.regex.MatchResult;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.pgregent.host.AtomicFiles;

/**
 * Disables the data_directory lines in /etc/postgresql, by which Debian recognizes the data directories of its
 * clusters. An upgraded data directory keeps its path, so with such a line, purging the old version's package would
 * delete the data. The agent needs no such line, because it passes the directory to PostgreSQL itself.
 */
record DebianRegistration(Path dataDir, int newVersion) {
    private static final Pattern LINE = Pattern.compile("(?im)^[ \\t]*data_directory[ \\t=]*'([^'\\n]+)'");
    private static final File ROOT = new File("/etc/postgresql");

    /** Returns why {@link #remove} would fail, with the remedy. */
    List<String> obstacles() throws IOException {
        return edited().keySet().stream()
                .filter(file -> !Files.isWritable(file.getParent()))
                .map(file -> "purging Debian's package of the old version would delete the upgraded data:"
                        + " remove data_directory from "
                        + file)
                .toList();
    }

    void remove() throws IOException {
        for (Map.Entry<Path, String> file : edited().entrySet()) {
            AtomicFiles.write(
                    file.getKey(),
                    file.getValue().getBytes(StandardCharsets.ISO_8859_1),
                    Files.getPosixFilePermissions(file.getKey()));
            Path included = file.getKey().resolveSibling("conf.d");
            if (Files.isWritable(included)) {
                Files.writeString(
                        included.resolve("README"),
                        "A purge would remove this directory if it were empty, and PostgreSQL needs it.\n");
            }
        }
    }

    /** Returns the new text of each file that names the data directory. */
    private Map<Path, String> edited() throws IOException {
        Map<Path, String> edited = new TreeMap<>();
        List<File> files = entries(ROOT)
                .filter(version -> !version.getName().equals(Integer.toString(newVersion)))
                .flatMap(DebianRegistration::entries)
                .flatMap(DebianRegistration::entries)
                .flatMap(entry -> Stream.concat(Stream.of(entry), entries(entry)))
                .filter(file -> file.getName().endsWith(".conf") && file.isFile() && file.canRead())
                .toList();
        for (File file : files) {
            String text = Files.readString(file.toPath(), StandardCharsets.ISO_8859_1);
            for (MatchResult line : LINE.matcher(text).results().toList()) {
                File named = new File(line.group(1)).getCanonicalFile();
                if (named.equals(dataDir.toFile().getCanonicalFile())) {
                    edited.put(
                            file.toPath(),
                            LINE.matcher(text).replaceAll("# Upgraded by pgregent to version " + newVersion + ": $0"));
                }
            }
        }
        return edited;
    }

    /** Lists a directory. An unreadable one counts as empty, because it belongs to another user's cluster. */
    private static Stream<File> entries(File directory) {
        return Stream.ofNullable(directory.listFiles()).flatMap(Stream::of);
    }
}
