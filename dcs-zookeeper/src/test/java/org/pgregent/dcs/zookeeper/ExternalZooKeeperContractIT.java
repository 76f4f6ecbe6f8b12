package org.pgregent.dcs.zookeeper;

import java.util.Map;
import org.junit.jupiter.api.Tag;
import org.pgregent.dcs.testkit.DcsContract;
import org.pgregent.dcs.testkit.DcsFixture;

/** Runs the DCS contract tests against three external ZooKeeper servers from the Debian package. */
@Tag("ci")
@Tag("dcs")
class ExternalZooKeeperContractIT extends DcsContract {

    @Override
    protected DcsFixture openFixture() throws Exception {
        ZooKeeperServer servers = ZooKeeperServer.of(3).started();
        return new ExternalFixture(servers, false, "", Map.of());
    }
}
