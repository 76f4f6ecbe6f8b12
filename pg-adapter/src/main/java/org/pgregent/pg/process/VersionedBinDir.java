package org.pgregent.pg.process;

import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Map;
import java.util.Optional;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.pgregent.core.port.PostgresException;

/**
 * Derives the bin directory of any major version from bin_dir or bin_dir_template. This is needed because an upgrade
 * cannot edit the node's local configuration.
 */
public final class VersionedBinDir {
    /** The last number in a path that could be a major version. */
    private static final Pattern NUMBER = Pattern.compile("(.*[^\\d.])([1-3]\\d)(?!\\d)(.*)");

    private VersionedBinDir() {}

    /** Returns the bin directory for the given major version. The directory may not exist. */
    public static Path of(Path binDir, Optional<String> template, int version) {
        if (template.isPresent()) {
            return Path.of(template.get().replace("{major_version}", Integer.toString(version)));
        }
        Matcher parts = NUMBER.matcher(binDir.toString());
        return parts.matches() ? Path.of(parts.group(1) + version + parts.group(3)) : binDir;
    }

    /**
     * Returns the bin directory for the version of the data directory. A configured bin directory is used unchanged
     * until the first restore or upgrade.
     *
     * @param cloned the cluster's major version, which is used while the data directory is empty
     */
    public static Optional<Path> forData(
            Optional<Path> binDir, Optional<String> template, Path dataDir, Optional<Integer> cloned) {
        if (binDir.isPresent() && cloned.isEmpty() && !Files.exists(dataDir.resolve(GenerationFile.NAME))) {
            return binDir;
        }
        Optional<Integer> version;
        try {
            version = Optional.of(PgVersions.ofDataDirectory(dataDir));
        } catch (PostgresException empty) {
            version = cloned;
        }
        Optional<Path> known = binDir.or(VersionedBinDir::found);
        if (version.isEmpty() || known.isEmpty()) {
            return binDir;
        }
        Path other = of(known.get(), template, version.get());
        if (Files.isDirectory(other) && !other.equals(known.get())) {
            return Optional.of(other);
        }
        return binDir;
    }

    private static Optional<Path> found() {
        try {
            return Optional.of(
                    new Programs(Optional.empty(), Map.of()).find("postgres").getParent());
        } catch (PostgresException none) {
            return Optional.empty();
        }
    }
}
