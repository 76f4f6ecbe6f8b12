package org.pgregent.dcs.zookeeper.embedded;

import java.util.Optional;
import java.util.Properties;
import org.apache.zookeeper.metrics.impl.NullMetricsProvider;
import org.apache.zookeeper.server.NettyServerCnxnFactory;
import org.pgregent.dcs.spi.HostPort;
import org.pgregent.dcs.zookeeper.ZooKeeperTls;

/** Builds the static ZooKeeper configuration of the embedded server, that is, everything except the server list. */
final class PeerProperties {

    private PeerProperties() {}

    static Properties of(EmbeddedSettings settings, Optional<ZooKeeperTls> tls) {
        Properties properties = new Properties();
        properties.setProperty("dataDir", settings.dataDir().toString());
        properties.setProperty("dataLogDir", settings.logDir().toString());
        properties.setProperty("tickTime", Long.toString(settings.tick().toMillis()));
        // With the default tick, the initial synchronization may take 10 s, and silent peers time out after 3 s.
        properties.setProperty("initLimit", "20");
        properties.setProperty("syncLimit", "6");
        properties.setProperty("minSessionTimeout", "2000");
        properties.setProperty("maxSessionTimeout", "600000");
        properties.setProperty("standaloneEnabled", "false");
        properties.setProperty("reconfigEnabled", "true");
        properties.setProperty("quorumListenOnAllIPs", "false");
        properties.setProperty("admin.enableServer", "false");
        properties.setProperty("autopurge.snapRetainCount", "3");
        properties.setProperty("autopurge.purgeInterval", "1");
        properties.setProperty("snapCount", "10000");
        properties.setProperty("preAllocSize", "4096");
        // Nobody reads ZooKeeper's metrics, and a few clients need no pool of workers.
        properties.setProperty("metricsProvider.className", NullMetricsProvider.class.getName());
        properties.setProperty("commitProcessor.numWorkerThreads", "0");
        properties.setProperty("serverCnxnFactory", NettyServerCnxnFactory.class.getName());
        if (settings.peerPassword().isPresent()) {
            // Disable FIPS mode, which forbids DIGEST-MD5. ZooKeeper, not the JDK, then verifies host names.
            properties.setProperty("fips-mode", "false");
            // The secret identifies a connecting server. Its host name could only be verified by a reverse DNS lookup.
            properties.setProperty("ssl.quorum.clientHostnameVerification", "false");
            properties.setProperty("quorum.auth.enableSasl", "true");
            properties.setProperty("quorum.auth.learnerRequireSasl", "true");
            properties.setProperty("quorum.auth.serverRequireSasl", "true");
            properties.setProperty("quorum.auth.learner.saslLoginContext", QuorumJaasConfiguration.LEARNER);
            properties.setProperty("quorum.auth.server.saslLoginContext", QuorumJaasConfiguration.SERVER);
        }
        tls.ifPresent(files -> encrypt(properties, settings, files));
        return properties;
    }

    private static void encrypt(Properties properties, EmbeddedSettings settings, ZooKeeperTls tls) {
        properties.setProperty("sslQuorum", "true");
        properties.setProperty("sslQuorumReloadCertFiles", "true");
        // Closing a TLS connection to a lost machine blocks for syncLimit, which would delay the election by as much.
        properties.setProperty("learner.closeSocketAsync", "true");
        properties.setProperty("leader.closeSocketAsync", "true");
        properties.setProperty("client.certReload", "true");
        HostPort client = settings.own().client();
        properties.setProperty("secureClientPort", Integer.toString(client.port()));
        properties.setProperty("secureClientPortAddress", client.host());
        for (String use : new String[] {"ssl.", "ssl.quorum."}) {
            properties.setProperty(use + "enabledProtocols", "TLSv1.3,TLSv1.2");
            properties.setProperty(use + "clientAuth", "need");
            properties.setProperty(use + "keyStore.type", ZooKeeperTls.KEY_STORE_TYPE);
            tls.keyStore().ifPresent(file -> properties.setProperty(use + "keyStore.location", file.toString()));
            properties.setProperty(use + "trustStore.type", ZooKeeperTls.KEY_STORE_TYPE);
            tls.trustStore().ifPresent(file -> properties.setProperty(use + "trustStore.location", file.toString()));
            // Pass the password as a system property to keep it out of the configuration file.
            System.setProperty("zookeeper." + use + "keyStore.password", tls.password());
        }
    }
}
