package org.pgregent.launcher.config;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Optional;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Stream;

/**
 * Detects whether Debian starts this PostgreSQL at boot, as it does by default for clusters under
 * {@code /etc/postgresql}. A former primary would then accept writes before its agent is running.
 */
public final class DebianCluster {

    private static final Path ALL = Path.of("/etc/postgresql");
    private static final Pattern DATA_DIRECTORY = Pattern.compile("(?m)^\\s*data_directory\\s*=?\\s*'([^']*)'");

    private DebianCluster() {}

    public static Optional<String> autostartWarning(Path dataDir, Optional<Path> configDir) {
        return autostartWarning(ALL, dataDir, configDir);
    }

    static Optional<String> autostartWarning(Path all, Path dataDir, Optional<Path> configDir) {
        return listDirectory(all)
                .flatMap(DebianCluster::listDirectory)
                .filter(folder -> isAutomatic(folder.resolve("start.conf")))
                .filter(folder -> isSame(folder, configDir) || isSame(dataDir, dataOf(folder)))
                .findFirst()
                .map(
                        folder -> folder.resolve("start.conf")
                                + " is set to auto, so Debian starts this PostgreSQL at boot, outside the agent's control. Change it to manual");
    }

    private static Stream<Path> listDirectory(Path folder) {
        try (Stream<Path> entries = Files.list(folder)) {
            return entries.toList().stream();
        } catch (IOException | UncheckedIOException notForUs) {
            return Stream.empty();
        }
    }

    private static boolean isAutomatic(Path file) {
        return text(file).lines().map(String::strip).anyMatch("auto"::equals);
    }

    private static Optional<Path> dataOf(Path folder) {
        Matcher set = DATA_DIRECTORY.matcher(text(folder.resolve("postgresql.conf")));
        return set.find() ? Optional.of(Path.of(set.group(1))) : Optional.empty();
    }

    private static boolean isSame(Path one, Optional<Path> other) {
        try {
            return other.isPresent() && Files.isSameFile(one, other.get());
        } catch (IOException notThere) {
            return false;
        }
    }

    private static String text(Path file) {
        try {
            return Files.readString(file, StandardCharsets.ISO_8859_1);
        } catch (IOException notForUs) {
            return "";
        }
    }
}
