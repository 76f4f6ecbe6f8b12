package org.pgregent.launcher.log;

import java.util.LinkedHashMap;
import java.util.Map;

/** The loggers that a name in {@code log.loggers} stands for: files written for Patroni name its modules and libraries. */
final class LoggerNames {

    private static final String OURS = "org.pgregent";

    /** The longest that fits counts. */
    private static final Map<String, String> MEANT = new LinkedHashMap<>();

    static {
        MEANT.put("patroni", OURS);
        MEANT.put("patroni.ha", OURS + ".core");
        MEANT.put("patroni.quorum", OURS + ".core");
        MEANT.put("patroni.api", OURS + ".launcher.rest");
        MEANT.put("patroni.config", OURS + ".launcher.config");
        MEANT.put("patroni.postgresql", OURS + ".pg");
        MEANT.put("patroni.postmaster", OURS + ".pg");
        MEANT.put("patroni.watchdog", OURS + ".pg.GuardProcess");
        MEANT.put("patroni.request", OURS + ".launcher.rest.HttpPeers");
        MEANT.put("patroni.dcs", OURS + ".dcs");
        MEANT.put("patroni.dcs.consul", OURS + ".dcs.consul");
        MEANT.put("patroni.dcs.etcd", OURS + ".dcs.etcd");
        MEANT.put("patroni.dcs.etcd3", OURS + ".dcs.etcd");
        MEANT.put("patroni.dcs.zookeeper", OURS + ".dcs.zookeeper");
        // Python's clients: what ours of the same kind have to say is said by the part that uses them.
        MEANT.put("urllib3", OURS + ".launcher.rest.HttpPeers");
        MEANT.put("etcd", OURS + ".dcs.etcd");
        MEANT.put("consul", OURS + ".dcs.consul");
        MEANT.put("kazoo", OURS + ".dcs.zookeeper");
    }

    private LoggerNames() {}

    /** The name here; one that is not Python's is returned as it is. */
    static String here(String name) {
        for (String part = name; !part.isEmpty(); part = part.substring(0, Math.max(0, part.lastIndexOf('.')))) {
            if (MEANT.containsKey(part)) {
                return MEANT.get(part);
            }
        }
        return name;
    }
}
