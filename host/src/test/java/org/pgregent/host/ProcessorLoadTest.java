package org.pgregent.host;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.List;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class ProcessorLoadTest {
    @ParameterizedTest
    @CsvSource({"1, 1", "9, 1", "10, 2", "61, 5", "900, 5"})
    void theFactorFollowsTheRunnableThreadsOfEachProcessor(int runnable, long factor) {
        assertThat(ProcessorLoad.factor(
                        "0.10 0.20 0.30 " + runnable + "/999 4711\n",
                        List.of("cpu  1 2", "cpu0 1 2", "cpu1 1 2", "intr 5")))
                .isEqualTo(factor);
    }
}
