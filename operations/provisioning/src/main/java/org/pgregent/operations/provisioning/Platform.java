package org.pgregent.operations.provisioning;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * The properties of a machine that can be compared before it has a database.
 *
 * @param extensions those that are installed; empty if their directory was not found
 */
public record Platform(String architecture, Set<String> extensions) {
    private static final String CONTROL_FILE = ".control";

    static Platform of(Path bin, int version) throws IOException {
        Path real = Files.exists(bin) ? bin.toRealPath() : bin;
        // These are the layouts of Red Hat, of a build from source, and of Debian.
        Optional<Path> directory = Stream.of(
                        "share/extension",
                        "share/postgresql/extension",
                        "../../../share/postgresql/" + version + "/extension")
                .map(real::resolveSibling)
                .filter(Files::isDirectory)
                .findFirst();
        if (directory.isEmpty()) {
            return withoutExtensions();
        }
        try (Stream<Path> files = Files.list(directory.get())) {
            return new Platform(
                    ownArchitecture(),
                    files.map(file -> file.getFileName().toString())
                            .filter(name -> name.endsWith(CONTROL_FILE))
                            .map(name -> name.replace(CONTROL_FILE, ""))
                            .collect(Collectors.toSet()));
        }
    }

    static Platform withoutExtensions() {
        return new Platform(ownArchitecture(), Set.of());
    }

    private static String ownArchitecture() {
        return System.getProperty("os.arch", "");
    }

    Platform withOnly(Set<String> used) {
        return new Platform(
                architecture, extensions.stream().filter(used::contains).collect(Collectors.toSet()));
    }

    /** Throws unless the other machine has this architecture and these extensions. */
    void requireOn(String node, Platform offered) throws SetupException {
        if (!offered.architecture.equals(architecture)) {
            throw new SetupException(
                    ("%s has the architecture %s, but the cluster has %s, and a standby needs the same:"
                                    + " use another machine, or join this one with --witness")
                            .formatted(node, offered.architecture, architecture));
        }
        List<String> missing = extensions.stream()
                .filter(name -> !offered.extensions.contains(name))
                .sorted()
                .toList();
        if (!missing.isEmpty() && !offered.extensions.isEmpty()) {
            throw new SetupException(("%s lacks the files of %s, which the databases use:"
                            + " install the packages of these extensions, and join again")
                    .formatted(node, String.join(", ", missing)));
        }
    }
}
