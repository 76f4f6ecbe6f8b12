package org.pgregent.it;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.concurrent.TimeUnit;

/** Builds an earlier version of pgregent from this repository's history. */
final class EarlierBuild {
    private static final String BUILD = """
            git -C "$(git rev-parse --show-toplevel)" archive "$1" | tar -x -C "$2"
            mvn -B -ntp -q -f "$2" -DskipTests -pl launcher/bundle -am package
            install -D -m 644 "$2/launcher/target/pgregent.jar" "$3.$$"
            mv "$3.$$" "$3"
            """;

    private EarlierBuild() {}

    /** Returns a copy of the commit's jar in the directory. The jar is built only once on each machine. */
    static Path jar(String commit, Path directory) throws IOException, InterruptedException {
        Path cached = Path.of(System.getProperty("user.home"), ".cache/pgregent/builds", "pgregent-" + commit + ".jar");
        if (Files.notExists(cached)) {
            Path sources = Files.createDirectory(directory.resolve("sources"));
            Path output = directory.resolve("output.txt");
            Process process = new ProcessBuilder(
                            "bash", "-ec", BUILD, "build", commit, sources.toString(), cached.toString())
                    .redirectErrorStream(true)
                    .redirectOutput(output.toFile())
                    .start();
            assertThat(process.waitFor(15, TimeUnit.MINUTES) && process.exitValue() == 0)
                    .as("%s%nA clone without history lacks %s: git fetch --unshallow", Files.readString(output), commit)
                    .isTrue();
        }
        return Files.copy(cached, directory.resolve(cached.getFileName()));
    }
}
