package org.pgregent.launcher.it;

import java.nio.file.Path;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** Beside the real Patroni on an API server, with both kinds of objects. */
@Tag("long")
@Timeout(1100)
class MixedKubernetesIT {

    @ParameterizedTest
    @CsvSource({"endpoints, off, false", "endpoints, on, true", "configmaps, off, true", "configmaps, on, false"})
    void eachKindTakesOverFromTheOther(String kind, String mode, boolean failsafe, @TempDir Path folder)
            throws Exception {
        try (ExternalStore store = KubernetesStore.open(folder, kind.equals("endpoints"), 2)) {
            new ThereAndBack(mode).run(store, failsafe, folder);
        }
    }
}
