package org.pgregent.launcher.config;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import org.pgregent.launcher.config.schema.Section;

/** The {@code regent} section, which Patroni ignores. {@code minimumTtl} is the lowest ttl this node accepts. */
public record RegentSection(Path stateDir, Duration minimumTtl, Optional<String> user) {

    static RegentSection read(Section section, Path dataDir) {
        Path stateDir = section.path("state_dir").orElse(StateDirectory.defaultFor(dataDir));
        if (stateDir.startsWith(dataDir)) {
            section.problem(
                    "state_dir", "is inside the data directory " + dataDir, "specify a directory outside of it");
        }
        return new RegentSection(
                stateDir, Duration.ofSeconds(section.integerOrDefault("minimum_ttl")), section.text("user"));
    }

    /** Returns a subdirectory of the state directory. Creates both if necessary and always sets their mode to 0700. */
    public Path privateDirectory(String name) throws IOException {
        Path directory = stateDir.resolve(name);
        for (Path each : List.of(stateDir, directory)) {
            Files.createDirectories(each);
            Files.setPosixFilePermissions(each, PosixFilePermissions.fromString("rwx------"));
        }
        return directory;
    }
}
