package org.pgregent.it.kubernetes;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;

class DocSectionTest {

    @Test
    void theTestsKnowEverySectionWithCommands() throws IOException {
        assertThat(DocSection.commandsByHeading())
                .containsOnlyKeys(Stream.of(DocSection.values())
                        .map(section -> section.heading)
                        .toList());
    }
}
