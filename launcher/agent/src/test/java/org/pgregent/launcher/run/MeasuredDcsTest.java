package org.pgregent.launcher.run;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.lang.reflect.Proxy;
import java.time.Duration;
import org.junit.jupiter.api.Test;
import org.pgregent.config.LogCapture;
import org.pgregent.dcs.spi.Dcs;
import org.pgregent.dcs.spi.DcsIndeterminateException;
import org.pgregent.rest.metrics.Meters;

class MeasuredDcsTest {

    private static final Duration CALL = Duration.ofSeconds(1);

    /**
     * An unexpected exception from a DCS client must count as a failed call. Otherwise it would terminate the agent and
     * thereby stop the primary.
     */
    @Test
    void anUnexpectedExceptionIsAFailedCallAndLoggedOnce() {
        Dcs broken = (Dcs) Proxy.newProxyInstance(
                Dcs.class.getClassLoader(), new Class<?>[] {Dcs.class}, (proxy, method, arguments) -> {
                    throw new IllegalStateException("odd answer");
                });
        Dcs dcs = new MeasuredDcs(broken, new Meters());
        try (LogCapture log = new LogCapture()) {
            for (int i = 0; i < 2; i++) {
                assertThatThrownBy(() -> dcs.readAll("/service/main", CALL))
                        .isInstanceOf(DcsIndeterminateException.class)
                        .hasMessageContaining("odd answer");
            }
            assertThat(log.lines()).singleElement().asString().contains("odd answer");
        }
    }
}
