package org.pgregent.launcher.log;

import java.util.LinkedHashMap;
import java.util.Map;

/** Maps the Python logger names that Patroni configurations use in {@code log.loggers} to pgregent's loggers. */
final class LoggerNames {

    private static final String OURS = "org.pgregent";

    private static final Map<String, String> JAVA_LOGGERS = new LinkedHashMap<>();

    static {
        JAVA_LOGGERS.put("patroni", OURS);
        JAVA_LOGGERS.put("patroni.ha", OURS + ".core");
        JAVA_LOGGERS.put("patroni.quorum", OURS + ".core");
        JAVA_LOGGERS.put("patroni.api", OURS + ".rest");
        JAVA_LOGGERS.put("patroni.config", OURS + ".config");
        JAVA_LOGGERS.put("patroni.postgresql", OURS + ".pg");
        JAVA_LOGGERS.put("patroni.postmaster", OURS + ".pg");
        JAVA_LOGGERS.put("patroni.watchdog", OURS + ".pg.GuardProcess");
        JAVA_LOGGERS.put("patroni.request", OURS + ".rest.client.HttpPeers");
        JAVA_LOGGERS.put("patroni.dcs", OURS + ".dcs");
        JAVA_LOGGERS.put("patroni.dcs.consul", OURS + ".dcs.consul");
        JAVA_LOGGERS.put("patroni.dcs.etcd", OURS + ".dcs.etcd");
        JAVA_LOGGERS.put("patroni.dcs.etcd3", OURS + ".dcs.etcd");
        JAVA_LOGGERS.put("patroni.dcs.zookeeper", OURS + ".dcs.zookeeper");
        // Python client libraries map to the pgregent code that uses the equivalent Java client.
        JAVA_LOGGERS.put("urllib3", OURS + ".rest.client.HttpPeers");
        JAVA_LOGGERS.put("etcd", OURS + ".dcs.etcd");
        JAVA_LOGGERS.put("consul", OURS + ".dcs.consul");
        JAVA_LOGGERS.put("kazoo", OURS + ".dcs.zookeeper");
    }

    private LoggerNames() {}

    /** Returns the Java logger name for a Python logger name. Other names are returned unchanged. */
    static String toJavaName(String name) {
        for (String part = name; !part.isEmpty(); part = part.substring(0, Math.max(0, part.lastIndexOf('.')))) {
            if (JAVA_LOGGERS.containsKey(part)) {
                return JAVA_LOGGERS.get(part);
            }
        }
        return name;
    }
}
