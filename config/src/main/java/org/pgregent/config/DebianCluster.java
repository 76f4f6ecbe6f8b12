package org.pgregent.config;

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
                .filter(directory -> isAutomatic(directory.resolve("start.conf")))
                .filter(directory -> isSame(directory, configDir) || isSame(dataDir, dataOf(directory)))
                .findFirst()
                .map(directory -> directory.resolve("start.conf")
                        + " is set to auto, so Debian starts this PostgreSQL at boot,"
                        + " outside the agent's control. Change it to manual");
    }

    private static Stream<Path> listDirectory(Path directory) {
        try (Stream<Path> entries = Files.list(directory)) {
            return entries.toList().stream();
        } catch (IOException | UncheckedIOException unreadable) {
            return Stream.empty();
        }
    }

    private static boolean isAutomatic(Path file) {
        return text(file).lines().map(String::strip).anyMatch("auto"::equals);
    }

    private static Optional<Path> dataOf(Path directory) {
        Matcher set = DATA_DIRECTORY.matcher(text(directory.resolve("postgresql.conf")));
        return set.find() ? Optional.of(Path.of(set.group(1))) : Optional.empty();
    }

    private static boolean isSame(Path one, Optional<Path> other) {
        try {
            return other.isPresent() && Files.isSameFile(one, other.get());
        } catch (IOException missing) {
            return false;
        }
    }

    private static String text(Path file) {
        try {
            return Files.readString(file, StandardCharsets.ISO_8859_1);
        } catch (IOException unreadable) {
            return "";
        }
    }
}
