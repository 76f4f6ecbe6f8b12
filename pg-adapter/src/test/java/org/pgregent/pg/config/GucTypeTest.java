package org.pgregent.pg.config;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.io.InputStream;
import java.nio.charset.StandardCharsets;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.MethodSource;

/**
 * Uses rows captured from {@code pg_settings} of PostgreSQL 15: name, setting, unit, vartype, context, default,
 * minimum, maximum, and the output of SHOW.
 */
class GucTypeTest {

    private static final Map<String, GucType> TYPES = new TreeMap<>();

    static List<String[]> rows() throws IOException {
        try (InputStream file = GucTypeTest.class.getResourceAsStream("/pg_settings-15.txt")) {
            String text = new String(file.readAllBytes(), StandardCharsets.UTF_8);
            List<String[]> rows =
                    text.lines().map(line -> line.split("\\|", -1)).toList();
            rows.forEach(row -> TYPES.put(row[0], new GucType(row[3], row[2])));
            return rows;
        }
    }

    @ParameterizedTest
    @MethodSource("rows")
    void showsAValueAsTheServerDoes(
            String name,
            String setting,
            String unit,
            String vartype,
            String context,
            String fallback,
            String least,
            String most,
            String shown) {
        GucType type = new GucType(vartype, unit);
        assertThat(type.human(setting)).as(name).isEqualTo(shown);
        assertThat(type.isSame(setting, shown)).as(name).isTrue();
        assertThat(type.isSame(setting, setting + "7")).as(name).isFalse();
    }

    @ParameterizedTest
    @CsvSource({
        "shared_buffers, 16384, 128MB, true",
        "shared_buffers, 128MB, 131072kB, true",
        "shared_buffers, 16384, 16384kB, false",
        "wal_keep_size, 1GB, 1024, true",
        "wal_keep_size, 1GB, 1024kB, false",
        "work_mem, 4096, 4MB, true",
        "work_mem, 4MB, 4096.2, true",
        "track_activity_query_size, 1024, 1kB, true",
        "checkpoint_timeout, 300, 5min, true",
        "checkpoint_timeout, 5min, 300000ms, true",
        "checkpoint_timeout, 5min, 5, false",
        "log_rotation_age, 1d, 24h, true",
        "old_snapshot_threshold, -1, -1, true",
        "autovacuum_vacuum_cost_delay, 2, 2.0ms, true",
        "autovacuum_vacuum_cost_delay, 0.5, 500us, true",
        "seq_page_cost, 1, 1.00, true",
        "seq_page_cost, 1, 1.01, false",
        "log_file_mode, 0600, 384, true",
        "max_connections, 100, 0x64, true",
        "max_connections, 100, 0100, false",
        "fsync, on, TRUE, true",
        "fsync, on, t, true",
        "fsync, off, no, true",
        "fsync, off, on, false",
        "wal_level, replica, REPLICA, true",
        "huge_pages, try, on, false",
        "huge_pages, on, true, true",
        "search_path, a, A, false",
    })
    void comparesByTypeAndUnit(String name, String one, String other, boolean same) throws IOException {
        rows();
        assertThat(TYPES.get(name).isSame(one, other)).isEqualTo(same);
        assertThat(TYPES.get(name).isSame(other, one)).isEqualTo(same);
    }

    @ParameterizedTest
    @CsvSource({
        "shared_buffers, 131072kB, 128MB",
        "shared_buffers, 16, 128kB",
        "wal_buffers, -1, -1",
        "checkpoint_timeout, 90, 90s",
        "autovacuum_vacuum_cost_delay, 0.5, 500us",
        "fsync, TRUE, on",
        "max_connections, 60, 60",
        "work_mem, lots, lots",
    })
    void showsAConfiguredValueAsTheServerWould(String name, String configured, String shown) throws IOException {
        rows();
        assertThat(TYPES.get(name).human(configured)).isEqualTo(shown);
    }

    @Test
    void masksValuesThatMayContainAPassword() {
        assertThat(SecretMasking.mask("primary_conninfo", "password=x")).isEqualTo(SecretMasking.HIDDEN);
        assertThat(SecretMasking.mask("ssl_passphrase_command", "echo x")).isEqualTo(SecretMasking.HIDDEN);
        assertThat(SecretMasking.mask("restore_command", "")).isEmpty();
        assertThat(SecretMasking.mask("password_encryption", "md5")).isEqualTo("md5");
        assertThat(SecretMasking.mask("my.url", "https://me:x@there/")).doesNotContain(":x@");
    }
}
