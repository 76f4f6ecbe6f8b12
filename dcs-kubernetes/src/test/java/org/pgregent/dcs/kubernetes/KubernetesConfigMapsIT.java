package org.pgregent.dcs.kubernetes;

import org.junit.jupiter.api.Tag;

/** Runs the DCS contract tests with ConfigMaps instead of Endpoints. */
@Tag("dcs")
@Tag("kubernetes")
class KubernetesConfigMapsIT extends KubernetesContractIT {

    @Override
    boolean useEndpoints() {
        return false;
    }
}
