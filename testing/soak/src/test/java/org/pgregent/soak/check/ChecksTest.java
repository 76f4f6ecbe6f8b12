package org.pgregent.soak.check;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.time.Instant;
import java.util.List;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;
import org.pgregent.soak.client.Workload;

/** Shows that each check can fail, and what it excuses. */
class ChecksTest {
    private final Ledger ledger = new Ledger();

    private static Instant second(int number) {
        return Instant.ofEpochSecond(number);
    }

    /** Each insert is acknowledged half a second after it was sent. The rows are numbered from 1. */
    private void commitOn(String node, int... seconds) {
        for (int each : seconds) {
            Instant sent = second(each);
            Commit.Server server = new Commit.Server(node, Instant.EPOCH, 17);
            ledger.acknowledge(new Commit(ledger.begin(sent), "client", sent, sent.plusMillis(500), server, 0));
        }
    }

    private void checkRows(History history, int time, String rows) {
        ledger.check("It", Workload.parseRows(rows), new History.Cut(history, second(time)));
    }

    @Test
    void aRestoreHasTheRowsBeforeItsTimeAndNoLaterOne() {
        commitOn("n1", 10, 20, 30);
        checkRows(ledger.current(), 20, "1");
        checkRows(ledger.current(), 20, "1 2");
        assertThatThrownBy(() -> checkRows(ledger.current(), 25, "1")).hasMessageContaining("lacks 1 rows");
        assertThatThrownBy(() -> checkRows(ledger.current(), 25, "1 2 3")).hasMessageContaining("the row 3");
    }

    @Test
    void anUnacknowledgedRowMayExistOnceItWasSent() {
        ledger.begin(second(10));
        checkRows(ledger.current(), 20, "");
        checkRows(ledger.current(), 20, "1");
        assertThatThrownBy(() -> checkRows(ledger.current(), 5, "1")).hasMessageContaining("the row 1");
    }

    @Test
    void aReplacementDiscardsExactlyTheRowsAfterItsCopy() {
        commitOn("n1", 10, 20, 30);
        History old = ledger.current();
        ledger.branch(new History.Cut(old, second(15)), commit -> commit.row() == 3);
        checkRows(ledger.current(), 40, "1 3");
        checkRows(old, 40, "1 2");
        for (String wrong : List.of("1", "3", "1 2 3")) {
            assertThatThrownBy(() -> checkRows(ledger.current(), 40, wrong)).isInstanceOf(Violation.class);
        }
    }

    @Test
    void aFormerPrimaryMayCommitOnlyWhileItThaws() {
        commitOn("n1", 10, 20);
        commitOn("n2", 30);
        OnePrimary.check(ledger.commits(), List.of());
        commitOn("n1", 40);
        assertThatThrownBy(() -> OnePrimary.check(ledger.commits(), List.of())).hasMessageContaining("two primaries");
        OnePrimary.check(ledger.commits(), List.of(new Period(second(39), second(42))));
    }

    private List<String> falsehoods(Health.State state, int time, Period... splits) {
        HealthAgreement.Report report = new HealthAgreement.Report(
                "n1", new Period(second(time), second(time)), new Health(state, "", List.of()));
        return HealthAgreement.falsehoods(List.of(report), ledger.commits(), List.of(splits));
    }

    @Test
    void healthMustAgreeWithTheClients() {
        commitOn("n1", IntStream.range(0, 100).toArray());
        assertThat(falsehoods(Health.State.OK, 105)).isEmpty();
        assertThat(falsehoods(Health.State.DOWN, 95)).isEmpty();
        assertThat(falsehoods(Health.State.DOWN, 50, new Period(second(40), second(60))))
                .isEmpty();
        assertThat(falsehoods(Health.State.DEGRADED, 120))
                .singleElement()
                .asString()
                .contains("No client committed");
        assertThat(falsehoods(Health.State.DOWN, 50)).singleElement().asString().contains("committed all the time");
    }

    private static void checkThreads(int... counts) {
        Growth growth = new Growth();
        IntStream.of(counts).forEach(count -> growth.check(Growth.Resource.THREADS, "n1", count));
    }

    @Test
    void aSteadyRiseIsALeakButAPeakIsNot() {
        checkThreads(50, 50, 90, 90, 150, 90, 90, 90, 90);
        assertThatThrownBy(() -> checkThreads(50, 56, 62, 68, 74, 80)).hasMessageContaining("keeps growing");
        assertThatThrownBy(() -> checkThreads(500)).hasMessageContaining("too high");
    }
}
