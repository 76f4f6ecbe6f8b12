package org.pgregent.rest.metrics;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.util.Map;
import java.util.Optional;
import org.junit.jupiter.api.Test;
import org.pgregent.core.model.PostgresView;
import org.pgregent.core.model.PostgresView.DataDir;
import org.pgregent.core.model.PostgresView.Process;
import org.pgregent.rest.Captured;
import org.pgregent.rest.Statuses;
import org.pgregent.rest.status.NodeStatus;

class PatroniMetricsTest {

    private static String text(NodeStatus node) {
        MetricsText text = new MetricsText(node.scope(), node.name().value());
        PatroniMetrics.write(text, node);
        return text.toString();
    }

    /** Compares metric names, order, labels, help texts, types and values with output captured from Patroni. */
    @Test
    void allOfPatronisMetricsArePresent() throws IOException {
        assertThat(text(Statuses.primary())).startsWith(Captured.text("01-three-nodes-n0-metrics.txt") + "\n");
        assertThat(text(Statuses.replica())).startsWith(Captured.text("01-three-nodes-n1-metrics.txt") + "\n");
    }

    @Test
    void aStoppedServerReportsZeroPositions() {
        NodeStatus up = Statuses.replica("n1", PostgresView.of(DataDir.PRESENT, Process.STOPPED), Map.of());
        assertThat(text(up))
                .contains("patroni_xlog_replayed_location{scope=\"bench\",name=\"n1\"} 0\n")
                .contains("patroni_postmaster_start_time{scope=\"bench\",name=\"n1\"} 0\n")
                .contains("patroni_postgres_server_version{scope=\"bench\",name=\"n1\"} 0\n")
                .doesNotContain("patroni_postgres_streaming");
    }

    @Test
    void failoverPriorityComesFromTheTags() {
        Optional<PostgresView> postgres = Optional.of(Statuses.replica().postgres());
        assertThat(text(Statuses.replica("n1", postgres.get(), Map.of("failover_priority", 7))))
                .contains("patroni_failover_priority{scope=\"bench\",name=\"n1\"} 7\n");
        assertThat(text(Statuses.replica("n1", postgres.get(), Map.of("nofailover", true))))
                .contains("patroni_failover_priority{scope=\"bench\",name=\"n1\"} 0\n");
    }

    @Test
    void labelsAreEscaped() {
        assertThat(new MetricsText("a\"b\\c\nd", "n").gauge("m", "h", 1).toString())
                .isEqualTo("# HELP m h\n# TYPE m gauge\nm{scope=\"a\\\"b\\\\c\\nd\",name=\"n\"} 1\n");
    }
}
