package org.pgregent.it;

import java.nio.file.Path;
import java.util.Map;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.io.TempDir;

/** Base class for tests whose DCS must survive the loss of all agents. Each test gets its own etcd cluster. */
abstract class ClustersOnEtcd {

    @TempDir
    Path directory;

    private ExternalDcs etcd;

    @BeforeEach
    void startEtcd() throws Exception {
        etcd = new EtcdClusterIT().open(directory);
    }

    @AfterEach
    void stopEtcd() throws Exception {
        etcd.close();
    }

    /**
     * Creates a cluster that uses this test's etcd, without starting it.
     *
     * @param postgresql the {@code postgresql} section of the dynamic configuration
     */
    ClusterHarness cluster(String name, int size, Map<String, Object> postgresql) throws Exception {
        return ClusterHarness.create(name, size, ClusterHarness.SHORT_TTL)
                .withDcs(etcd.section(), etcd.settings())
                .withDynamic("postgresql", postgresql);
    }
}
