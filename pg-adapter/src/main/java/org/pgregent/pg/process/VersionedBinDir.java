package org.pgregent.pg.process;

import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Map;
import java.util.Optional;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.pgregent.core.port.PostgresException;

/** Finds the programs of another major version from the local settings, because an upgrade cannot edit those. */
public final class VersionedBinDir {
    /** The last number in a path that could be a major version. */
    private static final Pattern NUMBER = Pattern.compile("(.*[^\\d.])([1-3]\\d)(?!\\d)(.*)");

    private VersionedBinDir() {}

    /** The result may not exist. */
    public static Path of(Path binDir, Optional<String> template, int version) {
        Matcher parts = NUMBER.matcher(binDir.toString());
        return Path.of(template.map(text -> text.replace("{major_version}", "" + version))
                .orElse(parts.matches() ? parts.group(1) + version + parts.group(3) : binDir.toString()));
    }

    /**
     * Returns the directory that suits the data. A configured one counts as it is until the first restore or upgrade.
     *
     * @param cloned the version of the cluster, which counts while there is no data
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
        return version.flatMap(major -> known.map(directory -> of(directory, template, major)))
                .filter(other -> Files.isDirectory(other) && !known.equals(Optional.of(other)))
                .or(() -> binDir);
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
