package org.pgregent.it;

import static org.assertj.core.api.Assertions.assertThat;

import java.nio.file.Files;
import java.nio.file.Path;

/** Locates the pgregent jar and the launcher scripts. bin/test builds them once for all tests. */
final class BuildArtifacts {

    private BuildArtifacts() {}

    static Path jar() {
        Path jar = Path.of(System.getProperty("pgregent.jar", "../../launcher/target/pgregent.jar"))
                .toAbsolutePath();
        assertThat(jar)
                .as("the launcher's jar: build it with mvn package, or name it with -Dpgregent.jar=FILE")
                .exists();
        return jar;
    }

    /**
     * Returns the path of the named launcher script, such as {@code regentctl}: the copy that bin/test has installed
     * next to the jar if it exists, otherwise the script in the source tree.
     */
    static Path command(String name) {
        return shipped("bin/" + name);
    }

    /** Returns the named file or directory next to the jar, as in an unpacked release, or else in the source tree. */
    static Path shipped(String name) {
        Path installed = jar().resolveSibling(name);
        return Files.exists(installed)
                ? installed
                : Path.of("../..", name).toAbsolutePath().normalize();
    }
}
