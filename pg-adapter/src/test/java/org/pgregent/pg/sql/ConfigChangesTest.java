package org.pgregent.pg.sql;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.pgregent.pg.config.GucType;
import org.pgregent.pg.sql.ConfigChanges.Row;

class ConfigChangesTest {

    private static final GucType MEMORY = new GucType("integer", "kB");
    private static final GucType TEXT = new GucType("string", "");
    private static final GucType TIME = new GucType("integer", "ms");

    @Test
    void reportsOnlyParametersThatAReloadChanges() {
        List<Row> rows = List.of(
                new Row("work_mem", "4096", MEMORY, "default", "7MB"),
                new Row("maintenance_work_mem", "65536", MEMORY, "configuration file", "64MB"),
                new Row("archive_command", "old", TEXT, "configuration file", "s3cret"),
                new Row("TimeZone", "Europe/Here", TEXT, "client", "Etc/UTC"),
                new Row("statement_timeout", "2000", TIME, "client", "60000"));
        assertThat(ConfigChanges.changed(rows, Map.of("statement_timeout", "30s")))
                .containsExactly(
                        "Changed work_mem from '4MB' to '7MB'",
                        "Changed archive_command from '(hidden)' to '(hidden)'",
                        "Changed statement_timeout from '30s' to '1min'");
    }
}
