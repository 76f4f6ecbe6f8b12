package org.pgregent.pg;

import static org.assertj.core.api.Assertions.assertThat;

import java.nio.file.Files;
import java.nio.file.Path;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.pgregent.pg.process.Mark;

class PgPromotionTest {

    @Test
    void onlyTheServerThatWasSeenAsPrimaryLosesItsMark(@TempDir Path folder) throws Exception {
        Path mark = Files.writeString(folder.resolve("promoting"), "12:345\n");
        PgPromotion promotion = new PgPromotion(folder, new Mark(mark), null, null, null, null, null);
        promotion.isOver("12:344");
        assertThat(mark).as("an earlier server's view came late").exists();
        promotion.isOver("12:345");
        assertThat(mark).doesNotExist();
        promotion.isOver("12:345");
    }
}
