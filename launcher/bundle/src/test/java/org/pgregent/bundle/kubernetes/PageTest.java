package org.pgregent.bundle.kubernetes;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;

class PageTest {

    @Test
    void theTestsKnowEverySectionWithCommands() throws IOException {
        assertThat(Page.commandsByHeading())
                .containsOnlyKeys(
                        Stream.of(Page.values()).map(page -> page.heading).toList());
    }
}
