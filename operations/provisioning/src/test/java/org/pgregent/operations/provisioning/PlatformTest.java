package org.pgregent.operations.provisioning;

import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Set;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class PlatformTest {
    @Test
    void aNodeNeedsTheArchitectureAndTheExtensionsInUse(@TempDir Path root) throws IOException {
        Path extensions = Files.createDirectories(root.resolve("share/postgresql/18/extension"));
        Files.createFile(extensions.resolve("vector.control"));
        Files.createFile(extensions.resolve("unused.control"));
        Platform needed = Platform.of(Files.createDirectories(root.resolve("lib/postgresql/18/bin")), 18)
                .withOnly(Set.of("vector"));
        needed.requireOn("n4", new Platform(needed.architecture(), Set.of("vector")));
        assertThatThrownBy(() -> needed.requireOn("n4", new Platform(needed.architecture(), Set.of("unused"))))
                .hasMessageContaining("n4 lacks the files of vector,");
        assertThatThrownBy(() -> needed.requireOn("n4", new Platform("vax", Set.of("vector"))))
                .hasMessageContaining("architecture vax");
    }
}
