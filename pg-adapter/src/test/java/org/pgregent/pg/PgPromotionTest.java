package org.pgregent.pg;

import static org.assertj.core.api.Assertions.assertThat;

import java.nio.file.Files;
import java.nio.file.Path;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.pgregent.pg.process.MarkerFile;

class PgPromotionTest {

    @Test
    void theMarkerIsRemovedOnlyForThePromotedPostmaster(@TempDir Path folder) throws Exception {
        Path mark = Files.writeString(folder.resolve("promoting"), "12:345\n");
        PgPromotion promotion = new PgPromotion(folder, new MarkerFile(mark), null, null, null, null, null);
        promotion.markCompleted("12:344");
        assertThat(mark).as("an earlier server's view came late").exists();
        promotion.markCompleted("12:345");
        assertThat(mark).doesNotExist();
        promotion.markCompleted("12:345");
    }
}
