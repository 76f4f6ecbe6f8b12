package org.pgregent.launcher.it;

import java.nio.file.Path;
import java.util.Map;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.io.TempDir;

/** The base of tests whose DCS has to outlast the loss of all agents. Each test gets an etcd of its own. */
abstract class ClustersOnEtcd {

    @TempDir
    Path directory;

    private ExternalStore etcd;

    @BeforeEach
    void startEtcd() throws Exception {
        etcd = new EtcdClusterIT().open(directory);
    }

    @AfterEach
    void stopEtcd() throws Exception {
        etcd.close();
    }

    /** @param postgresql that section of the dynamic configuration */
    ClusterHarness cluster(String name, int size, Map<String, Object> postgresql) throws Exception {
        return ClusterHarness.create(name, size, ClusterHarness.STEADY)
                .withStore(etcd.section(), etcd.settings())
                .withDynamic("postgresql", postgresql);
    }
}
