package org.pgregent.jdbc;

import static org.assertj.core.api.Assertions.assertThat;

import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class SqlTest {

    @ParameterizedTest
    @ValueSource(
            strings = {
                "COMMIT",
                " end;",
                "insert into t values (1);commit",
                "/* x */ Commit",
                "-- x\nCOMMIT",
                "PREPARE TRANSACTION 'x'",
                "rollback; insert into t values (1)"
            })
    void recognizesCommits(String sql) {
        assertThat(Sql.of(sql).mayCommit()).isTrue();
    }

    @ParameterizedTest
    @ValueSource(
            strings = {
                "SET work_mem = 1",
                "select 1; listen x",
                "create temporary table t ()",
                "select 1 into temp t",
                "select pg_try_advisory_lock(1)",
                "select set_config('work_mem', ?, false)",
                "DISCARD ALL"
            })
    void recognizesChangesOfTheSession(String sql) {
        assertThat(Sql.of(sql).mayChangeSession()).isTrue();
    }

    @ParameterizedTest
    @ValueSource(
            strings = {
                "update t\nset temp = case when a then 1\nend",
                "SET LOCAL app.tenant = 1",
                "select set_config(?, ?, true)",
                "select set_config('app.user', lower(?), true)",
                "select pg_advisory_xact_lock(1)"
            })
    void ordinaryStatementsCostNoAdditionalQuery(String sql) {
        assertThat(Sql.of(sql)).isEqualTo(Sql.NONE);
    }

    @Test
    void findsTheNamesOfCustomSettings() {
        Sql sql = Sql.of("SET SESSION \"app.a\" TO 1; select set_config('app.b', ?, false)");
        assertThat(sql.customSettings()).containsExactlyInAnyOrder("app.a", "app.b");
        assertThat(sql.setsUnknownSetting()).isFalse();
        assertThat(Sql.of("SET local.a = 1").customSettings()).containsExactly("local.a");
        assertThat(Sql.of("select \"set_config\"('app.c', ?, false)").customSettings())
                .containsExactly("app.c");
        assertThat(Sql.of("select set_config(?, ?, false)").setsUnknownSetting())
                .isTrue();
        assertThat(Sql.of("select set_config('app.' || ?, ?, false)").setsUnknownSetting())
                .isTrue();
    }

    @Test
    void aRollbackToASavepointDoesNotEndTheTransaction() {
        assertThat(Sql.of("rollback;").isRollback()).isTrue();
        assertThat(Sql.of("rollback; ").mayCommit()).isFalse();
        assertThat(Sql.of("rollback").and(Sql.of("insert into t values (1)")).mayCommit())
                .isTrue();
        assertThat(Sql.of("rollback to savepoint a").isRollback()).isFalse();
    }
}
