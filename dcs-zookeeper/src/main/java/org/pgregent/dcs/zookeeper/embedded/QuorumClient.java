package org.pgregent.dcs.zookeeper.embedded;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import java.util.stream.Collectors;
import org.apache.zookeeper.CreateMode;
import org.apache.zookeeper.KeeperException;
import org.apache.zookeeper.Watcher;
import org.apache.zookeeper.ZooDefs;
import org.apache.zookeeper.admin.ZooKeeperAdmin;
import org.apache.zookeeper.client.ZKClientConfig;
import org.apache.zookeeper.data.Stat;
import org.pgregent.dcs.spi.HostPort;
import org.pgregent.dcs.zookeeper.ZooKeeperTls;

/** A short-lived connection to the embedded servers for reading and changing the ensemble membership. */
final class QuorumClient implements AutoCloseable {

    private static final String NODE = "/pgregent-quorum";
    private static final int SESSION_MS = 10_000;

    private final EmbeddedSettings settings;
    private final ZooKeeperAdmin admin;

    private QuorumClient(EmbeddedSettings settings, ZooKeeperAdmin admin) {
        this.settings = settings;
        this.admin = admin;
    }

    static QuorumClient connect(
            EmbeddedSettings settings, Optional<ZooKeeperTls> tls, List<HostPort> servers, Duration timeout)
            throws IOException, InterruptedException {
        ZKClientConfig config = new ZKClientConfig();
        config.setProperty(ZKClientConfig.ENABLE_CLIENT_SASL_KEY, "false");
        config.setProperty(ZKClientConfig.ZOOKEEPER_REQUEST_TIMEOUT, Long.toString(timeout.toMillis()));
        if (tls.isPresent()) {
            tls.get().refresh();
            tls.get().configure(config);
        }
        CountDownLatch connected = new CountDownLatch(1);
        ZooKeeperAdmin admin = new ZooKeeperAdmin(
                servers.stream().map(HostPort::toString).collect(Collectors.joining(",")),
                SESSION_MS,
                event -> {
                    if (event.getState() == Watcher.Event.KeeperState.SyncConnected) {
                        connected.countDown();
                    }
                },
                config);
        QuorumClient client = new QuorumClient(settings, admin);
        boolean usable = false;
        try {
            settings.clientAuth().forEach(admin::addAuthInfo);
            usable = connected.await(timeout.toMillis(), TimeUnit.MILLISECONDS);
        } finally {
            // Close the client after an interrupt too, or its threads would keep reconnecting forever.
            if (!usable) {
                client.close();
            }
        }
        if (!usable) {
            throw new IOException("none of the ZooKeeper servers " + servers + " accepted a session within "
                    + timeout.toMillis() + " ms");
        }
        return client;
    }

    QuorumView view() throws KeeperException, InterruptedException {
        admin.sync("/zookeeper/config");
        return QuorumView.parse(new String(admin.getConfig(false, new Stat()), StandardCharsets.UTF_8));
    }

    /** Returns the desired server list that is stored in ZooKeeper, or empty if no agent has stored one yet. */
    Optional<WantedServers> wanted() throws KeeperException, InterruptedException {
        admin.sync(NODE);
        try {
            Stat stat = new Stat();
            byte[] text = admin.getData(NODE, false, stat);
            return Optional.of(WantedServers.parse(new String(text, StandardCharsets.UTF_8), stat.getVersion()));
        } catch (KeeperException.NoNodeException none) {
            return Optional.empty();
        }
    }

    /** Stores the desired server list. Throws if another client has changed it since {@code seen} was read. */
    void replaceWanted(Optional<WantedServers> seen, WantedServers next) throws KeeperException, InterruptedException {
        byte[] text = next.text().getBytes(StandardCharsets.UTF_8);
        if (seen.isPresent()) {
            admin.setData(NODE, text, seen.get().nodeVersion());
        } else {
            admin.create(
                    NODE,
                    text,
                    settings.clientAcls().equals(ZooDefs.Ids.CREATOR_ALL_ACL)
                            ? ZooDefs.Ids.CREATOR_ALL_ACL
                            : ZooDefs.Ids.OPEN_ACL_UNSAFE,
                    CreateMode.PERSISTENT);
        }
    }

    /**
     * Reconfigures the ensemble to {@code next}, or fails if the membership has changed since {@code seen}. It always
     * sends the whole list, because an incremental reconfiguration requires a plaintext client port for a new server.
     */
    void change(QuorumView seen, QuorumView next) throws KeeperException, InterruptedException {
        becomeAdmin();
        admin.reconfigure((String) null, null, next.fileText(), seen.version(), new Stat());
    }

    private void becomeAdmin() {
        admin.addAuthInfo(
                "digest",
                (QuorumJaasConfiguration.SUPER + ":" + settings.adminPassword()).getBytes(StandardCharsets.UTF_8));
    }

    @Override
    public void close() {
        try {
            admin.close(1000);
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
    }
}
