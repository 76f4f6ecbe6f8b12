package org.pgregent.dcs.testkit;

import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;
import java.util.stream.Stream;

/**
 * Locates the PostgreSQL binaries for tests. {@code -Dpgregent.postgres=DIRECTORY} selects a specific bin directory.
 */
public final class TestedPostgres {

    /** All major versions that docs/agent.md lists as supported. */
    public static final List<Integer> VERSIONS = List.of(13, 14, 15, 16, 17, 18);

    private TestedPostgres() {}

    /**
     * Returns the bin directory: the value of {@code pgregent.postgres} if set, else the newest version under /usr,
     * else the first in PATH.
     */
    public static Path binDir() {
        String chosen = System.getProperty("pgregent.postgres", "");
        if (!chosen.isEmpty()) {
            return Path.of(chosen);
        }
        Stream<Path> installed = VERSIONS.stream()
                .sorted(Comparator.reverseOrder())
                .flatMap(major -> Stream.of("/usr/lib/postgresql/" + major + "/bin", "/usr/pgsql-" + major + "/bin"))
                .map(Path::of);
        Stream<Path> path = Stream.of(System.getenv("PATH").split(":")).map(Path::of);
        return Stream.concat(installed, path)
                .filter(TestedPostgres::hasPrograms)
                .findFirst()
                .orElseThrow(() -> new IllegalStateException(
                        "PostgreSQL is not installed; bin/test installs what the tests need"));
    }

    /**
     * Returns the bin directory of a major version, as installed by Debian, PGDG or {@code bin/dev/install-test-tools
     * --postgres}.
     */
    public static Optional<Path> binDir(int major) {
        return Stream.of(
                        "/usr/lib/postgresql/" + major + "/bin",
                        "/usr/pgsql-" + major + "/bin",
                        "/var/cache/pgregent/postgresql/" + major + "/bin")
                .map(Path::of)
                .filter(TestedPostgres::hasPrograms)
                .findFirst();
    }

    private static boolean hasPrograms(Path directory) {
        return Files.isExecutable(directory.resolve("initdb")) && Files.isExecutable(directory.resolve("pg_rewind"));
    }
}
