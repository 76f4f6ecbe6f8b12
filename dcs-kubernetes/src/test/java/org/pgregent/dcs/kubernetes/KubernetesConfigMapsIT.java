package org.pgregent.dcs.kubernetes;

import org.junit.jupiter.api.Tag;

/** The contract kit on ConfigMaps. */
@Tag("long")
class KubernetesConfigMapsIT extends KubernetesContractIT {

    @Override
    boolean useEndpoints() {
        return false;
    }
}
