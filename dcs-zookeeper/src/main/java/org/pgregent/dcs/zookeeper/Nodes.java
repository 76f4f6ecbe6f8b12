package org.pgregent.dcs.zookeeper;

import java.util.Optional;
import org.apache.zookeeper.data.Stat;
import org.pgregent.dcs.spi.Version;

final class Nodes {

    private Nodes() {}

    /** The version includes the creation zxid, because the data version of a recreated node restarts at 0. */
    static Version version(Stat stat) {
        return new Version(Long.toHexString(stat.getCzxid()) + "." + stat.getVersion());
    }

    static Optional<String> owner(Stat stat) {
        return stat.getEphemeralOwner() == 0 ? Optional.empty() : Optional.of(Session.name(stat.getEphemeralOwner()));
    }

    /** Returns whether the znode is only a directory, not a DCS key: it has no data and has or had children. */
    static boolean isParentOnly(Stat stat) {
        return stat.getDataLength() == 0 && (stat.getNumChildren() > 0 || stat.getCversion() > 0);
    }

    static String parent(String key) {
        int slash = key.lastIndexOf('/');
        return slash == 0 ? "/" : key.substring(0, slash);
    }
}
