package org.pgregent.launcher;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.pgregent.config.plugin.ProviderCatalog;
import org.pgregent.config.schema.ConfigException;

/**
 * Checks that docs/configuration.md matches the schema. After changing the schema, run {@code bin/dev/write-reference},
 * which runs this test with {@code -Drewrite=true}, and commit the result.
 */
class ConfigReferenceTest {

    private static final Path FILE = Path.of("..", "..", "docs", "configuration.md");

    @Test
    void theReferenceIsUpToDate() throws IOException, ConfigException {
        String now = new ConfigReference(ProviderCatalog.onClassPath()).markdown();
        if (Boolean.getBoolean("rewrite")) {
            Files.writeString(FILE, now);
        }
        // Shows only the lines that differ, because the whole files would fill the screen.
        List<String> written = Files.readAllLines(FILE);
        List<String> wanted = now.lines().toList();
        assertThat(wanted.stream().filter(line -> !written.contains(line)))
                .as("docs/configuration.md is stale: run bin/dev/write-reference and commit the difference")
                .isEmpty();
        assertThat(written).hasSameSizeAs(wanted).containsExactlyElementsOf(wanted);
    }
}
