package org.pgregent.it;

import java.nio.file.Path;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** Tests a mixed cluster of Patroni and pgregent in each synchronous mode, and once with failsafe mode. */
@Tag("synchronous")
@Tag("failsafe")
@Timeout(1100)
class MixedSynchronousIT {

    @ParameterizedTest
    @CsvSource({"on, false", "strict, false", "quorum, false", "on, true"})
    void patroniAndPgregentTakeOverFromEachOther(String mode, boolean failsafe, @TempDir Path directory)
            throws Exception {
        try (ExternalDcs dcs = new EtcdClusterIT().open(directory)) {
            new MigrationRoundTrip(mode).run(dcs, failsafe, directory);
        }
    }
}
