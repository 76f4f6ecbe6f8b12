package org.pgregent.dcs.zookeeper.embedded;

import org.pgregent.dcs.spi.DcsRefusedException;

/**
 * The versions of ZooKeeper that may run embedded. The server overrides internal methods to authenticate its peers and
 * to withhold its vote. With another version, those checks could be skipped without any error.
 */
final class ZooKeeperVersion {
    private static final String TESTED = "3.9.7";

    private ZooKeeperVersion() {}

    /** @param loaded the version on the class path, such as "3.9.7-" and a commit ID */
    static void requireTested(String loaded) throws DcsRefusedException {
        String release = loaded.split("-", 2)[0];
        if (!release.equals(TESTED)) {
            throw new DcsRefusedException("the embedded quorum is tested only with ZooKeeper " + TESTED
                    + ", but the class path has " + release
                    + ": set the version of org.apache.zookeeper:zookeeper in your build, or use external servers");
        }
    }
}
