package org.pgregent.pg.config;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.List;
import java.util.Optional;
import org.junit.jupiter.api.Test;
import org.pgregent.pg.config.ConfigCheck.Limit;
import org.pgregent.pg.config.ConfigCheck.ParameterError;

class ConfigCheckTest {

    @Test
    void parsesTheServersParameterErrors() {
        List<ParameterError> errors = ConfigCheck.read("""
                LOG:  unrecognized configuration parameter "foo" in file "/x" line 3
                LOG:  5 kB is outside the valid range for parameter "work_mem" (64 .. 2147483647)
                LOG:  5 8kB is outside the valid range for parameter "shared_buffers" (16 .. 1073741823)
                LOG:  7 is outside the valid range for parameter "checkpoint_completion_target" (0 .. 1)
                LOG:  90000 s is outside the valid range for parameter "checkpoint_timeout" (30 s .. 86400 s)
                LOG:  invalid value for parameter "log_statement": "nonsense"
                HINT:  Available values: none, ddl, mod, all.
                LOG:  invalid value for parameter "TimeZone": "Foo/Bar"
                LOG:  parameter "autovacuum" requires a Boolean value
                FATAL:  configuration file "/x" contains errors
                """.lines().toList());
        assertThat(errors)
                .extracting(ParameterError::name)
                .containsExactly(
                        "foo",
                        "work_mem",
                        "shared_buffers",
                        "checkpoint_completion_target",
                        "checkpoint_timeout",
                        "log_statement",
                        "timezone",
                        "autovacuum");
        assertThat(errors)
                .extracting(ParameterError::nearest)
                .containsExactly(
                        Optional.empty(),
                        Optional.of(new Limit("64kB", true)),
                        Optional.of(new Limit("128kB", true)),
                        Optional.of(new Limit("1", false)),
                        Optional.of(new Limit("1d", false)),
                        Optional.empty(),
                        Optional.empty(),
                        Optional.empty());
        assertThat(errors.get(0).reason()).isEqualTo("unrecognized configuration parameter \"foo\"");
        assertThat(errors.get(5).reason()).endsWith("\"nonsense\": Available values: none, ddl, mod, all.");
    }
}
