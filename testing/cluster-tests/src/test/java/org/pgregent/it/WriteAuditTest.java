package org.pgregent.it;

import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.util.List;
import java.util.Set;
import org.junit.jupiter.api.Test;
import org.pgregent.it.DirectWriter.Ack;

class WriteAuditTest {

    private static final List<Ack> FAILOVER =
            List.of(ack("n1", "a", 1, 10), ack("n1", "a", 2, 20), ack("n2", "b", 1, 30), ack("n2", "b", 2, 40));
    private static final String PRIMARY = WriteAudit.term("n2", "b");

    private final WriteAudit audit = new WriteAudit();

    private static Ack ack(String node, String postmaster, long number, long sent) {
        return new Ack(node, postmaster, number, sent, sent + 1);
    }

    @Test
    void aNodeMayBecomeThePrimaryAgainAfterARestart() {
        audit.assertOnePrimary(List.of(ack("n1", "a", 1, 10), ack("n1", "c", 2, 30), ack("n2", "b", 1, 20)));
    }

    @Test
    void aServerThatWritesBeforeAndAfterAnotherOneWasASecondPrimary() {
        List<Ack> acks = List.of(ack("n1", "a", 1, 10), ack("n1", "a", 2, 30), ack("n2", "b", 1, 20));
        assertThatThrownBy(() -> audit.assertOnePrimary(acks)).hasMessageContaining("Two primaries");
        audit.allowSecondPrimary();
        audit.assertOnePrimary(acks);
        audit.assertNoRowIsLost(acks, WriteAudit.term("n1", "a"), Set.of("n1:1", "n1:2"));
        audit.assertOnePrimary(acks);
    }

    @Test
    void anAcknowledgementThatIsReadLateIsNoSecondPrimary() {
        audit.assertOnePrimary(List.of(ack("n1", "a", 1, 10), new Ack("n1", "a", 2, 15, 99), ack("n2", "b", 1, 20)));
    }

    @Test
    void theLastRowsOfAFormerPrimaryMayBeLostOnlyWithPermission() {
        Set<String> rows = Set.of("n1:1", "n2:1", "n2:2");
        assertThatThrownBy(() -> audit.assertNoRowIsLost(FAILOVER, PRIMARY, rows))
                .hasMessageContaining("n1:2");
        audit.allowLostTail();
        assertThatThrownBy(() -> audit.assertNoRowIsLost(FAILOVER, PRIMARY, rows))
                .as("no fault has hit n1")
                .hasMessageContaining("n1:2");
        audit.disrupt(FAILOVER.get(0));
        audit.assertNoRowIsLost(FAILOVER, PRIMARY, rows);
        audit.assertNoRowIsLost(FAILOVER, PRIMARY, rows);
        assertThatThrownBy(() -> audit.assertNoRowIsLost(FAILOVER, PRIMARY, Set.of("n2:1", "n2:2")))
                .as("the permission is used up")
                .hasMessageContaining("n1:1");
    }

    @Test
    void thePermissionCoversNeitherAGapNorThePresentPrimary() {
        audit.allowLostTail();
        FAILOVER.forEach(audit::disrupt);
        assertThatThrownBy(() -> audit.assertNoRowIsLost(FAILOVER, PRIMARY, Set.of("n1:2", "n2:1", "n2:2")))
                .hasMessageContaining("n1:1");
        assertThatThrownBy(() -> audit.assertNoRowIsLost(FAILOVER, PRIMARY, Set.of("n1:1", "n1:2", "n2:1")))
                .hasMessageContaining("n2:2");
    }
}
