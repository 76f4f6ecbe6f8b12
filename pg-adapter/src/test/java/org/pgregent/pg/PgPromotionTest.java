package org.pgregent.pg;

import static org.assertj.core.api.Assertions.assertThat;

import java.nio.file.Files;
import java.nio.file.Path;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.pgregent.pg.process.MarkerFile;

class PgPromotionTest {

    @Test
    void theMarkerIsRemovedOnlyForThePromotedPostmaster(@TempDir Path tempDir) throws Exception {
        Path marker = Files.writeString(tempDir.resolve("promoting"), "12:345\n");
        PgPromotion promotion = new PgPromotion(tempDir, new MarkerFile(marker), null, null, null, null, null);
        promotion.markCompleted("12:344");
        assertThat(marker)
                .as("a late view of an earlier postmaster does not remove the marker")
                .exists();
        promotion.markCompleted("12:345");
        assertThat(marker).doesNotExist();
        promotion.markCompleted("12:345");
    }
}
