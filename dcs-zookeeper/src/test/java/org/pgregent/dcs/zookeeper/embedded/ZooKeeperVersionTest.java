package org.pgregent.dcs.zookeeper.embedded;

import static org.assertj.core.api.Assertions.assertThatThrownBy;

import org.apache.zookeeper.Version;
import org.junit.jupiter.api.Test;

class ZooKeeperVersionTest {
    @Test
    void onlyTheVersionOfThisBuildMayRunEmbedded() throws Exception {
        ZooKeeperVersion.requireTested(Version.getVersion());
        assertThatThrownBy(() -> ZooKeeperVersion.requireTested("3.9.3-c26634f"))
                .hasMessageContaining("the class path has 3.9.3");
    }
}
