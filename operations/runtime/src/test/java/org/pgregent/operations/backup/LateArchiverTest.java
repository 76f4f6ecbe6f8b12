package org.pgregent.operations.backup;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.List;
import org.junit.jupiter.api.Test;
import org.pgregent.core.model.Lsn;
import org.pgregent.core.model.PostgresView;
import org.pgregent.core.model.Timeline;

class LateArchiverTest {

    private static List<String> inherited(String from) {
        return LateArchiver.inherited(
                List.of(
                        new PostgresView.HistoryLine(new Timeline(1), Lsn.parse("1/10"), ""),
                        new PostgresView.HistoryLine(new Timeline(3), Lsn.parse("1/2000000"), "")),
                Lsn.parse(from).bytes(),
                16 << 20);
    }

    @Test
    void onlyCompleteSegmentsAreInheritedAlsoAcrossTwoFailovers() {
        assertThat(inherited("0/FF000000"))
                .containsExactly(
                        "0000000100000000000000FF",
                        "00000003.history",
                        "000000030000000100000000",
                        "000000030000000100000001");
        assertThat(inherited("1/2000000")).isEmpty();
        assertThat(inherited("0/0")).isEmpty();
    }
}
