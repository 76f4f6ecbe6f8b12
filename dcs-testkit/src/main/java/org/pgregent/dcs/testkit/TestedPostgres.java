package org.pgregent.dcs.testkit;

import java.io.IOException;
import java.io.InputStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Comparator;
import java.util.List;
import java.util.stream.Stream;

/**
 * Locates the PostgreSQL binaries for tests. {@code -Dpgregent.postgres=DIRECTORY} selects a specific bin directory.
 */
public final class TestedPostgres {

    /** All major versions that docs/agent.md lists as supported. */
    public static final List<Integer> VERSIONS = List.of(13, 14, 15, 16, 17, 18, 19);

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

    /** Returns the major version of the programs in {@link #binDir}. */
    public static int major() throws IOException {
        Process postgres = new ProcessBuilder(binDir().resolve("postgres").toString(), "--version").start();
        try (InputStream output = postgres.getInputStream()) {
            String version = new String(output.readAllBytes(), StandardCharsets.UTF_8);
            return Integer.parseInt(version.replaceFirst("(?s)\\D*(\\d+).*", "$1"));
        }
    }

    /**
     * Returns the path of a program such as PgBouncer or HAProxy. The system property {@code pgregent.tools} names its
     * directory; the default is /usr/sbin.
     */
    public static Path tool(String name) {
        return Path.of(System.getProperty("pgregent.tools", "/usr/sbin"), name);
    }

    private static boolean hasPrograms(Path directory) {
        return Files.isExecutable(directory.resolve("initdb")) && Files.isExecutable(directory.resolve("pg_rewind"));
    }
}
