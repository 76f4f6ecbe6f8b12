package org.pgregent.it;

import java.nio.file.Path;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** Tests a mixed cluster of Patroni and pgregent on a Kubernetes API server, with Endpoints and with ConfigMaps. */
@Tag("release")
@Tag("kubernetes")
@Timeout(1100)
class MixedKubernetesIT {

    @ParameterizedTest
    @CsvSource({"endpoints, off, false", "endpoints, on, true", "configmaps, off, true", "configmaps, on, false"})
    void patroniAndPgregentTakeOverFromEachOther(String kind, String mode, boolean failsafe, @TempDir Path directory)
            throws Exception {
        try (ExternalDcs dcs = ExternalKubernetes.open(directory, kind.equals("endpoints"), 2)) {
            new MigrationRoundTrip(mode).run(dcs, failsafe, directory);
        }
    }
}
