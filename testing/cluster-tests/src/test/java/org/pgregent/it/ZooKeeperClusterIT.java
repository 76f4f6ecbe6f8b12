package org.pgregent.it;

import java.io.IOException;
import java.nio.file.Path;
import java.util.Map;
import org.junit.jupiter.api.Tag;
import org.pgregent.dcs.zookeeper.ZooKeeperServer;

/** Runs the cluster tests on three ZooKeeper servers from Debian's package. */
@Tag("zookeeper")
@Tag("dcs")
class ZooKeeperClusterIT extends DcsClusterContract {

    @Override
    ExternalDcs open(Path directory) throws Exception {
        ZooKeeperServer zookeeper = ZooKeeperServer.of(3).started();
        return new ExternalDcs() {
            @Override
            public String provider() {
                return "zookeeper";
            }

            @Override
            public String section() {
                return "zookeeper";
            }

            @Override
            public Map<String, Object> settings() {
                return Map.of("hosts", zookeeper.hosts());
            }

            @Override
            public void freeze() throws Exception {
                zookeeper.freezeAll();
            }

            @Override
            public void thaw() throws Exception {
                zookeeper.thawAll();
            }

            @Override
            public void restart() throws Exception {
                zookeeper.killAll();
                zookeeper.startAll();
            }

            @Override
            public void close() throws IOException {
                zookeeper.close();
            }
        };
    }
}
