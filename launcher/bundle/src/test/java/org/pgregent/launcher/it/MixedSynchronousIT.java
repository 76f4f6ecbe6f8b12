package org.pgregent.launcher.it;

import java.nio.file.Path;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** Beside the real Patroni in each synchronous mode; once with failsafe mode. */
@Tag("long")
@Timeout(1100)
class MixedSynchronousIT {

    @ParameterizedTest
    @CsvSource({"on, false", "strict, false", "quorum, false", "on, true"})
    void eachKindTakesOverFromTheOther(String mode, boolean failsafe, @TempDir Path folder) throws Exception {
        try (ExternalStore store = new EtcdClusterIT().open(folder)) {
            new ThereAndBack(mode).run(store, failsafe, folder);
        }
    }
}
