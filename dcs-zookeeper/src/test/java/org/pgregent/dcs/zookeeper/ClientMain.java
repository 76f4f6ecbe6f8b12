package org.pgregent.dcs.zookeeper;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.apache.zookeeper.ZooDefs;
import org.pgregent.dcs.spi.DcsException;
import org.pgregent.dcs.spi.Expect;
import org.pgregent.dcs.spi.HostPort;
import org.pgregent.dcs.spi.Lease;
import org.pgregent.dcs.zookeeper.embedded.Ensemble;

/**
 * A client that runs in its own process. It acquires a lease, attaches a key to it, prints the lease ID and waits to be
 * killed.
 */
public final class ClientMain {

    private ClientMain() {}

    /**
     * @param args the server address, the state directory, the TTL in seconds and the key
     */
    public static void main(String[] args) throws DcsException, IOException {
        Duration ttl = Duration.ofSeconds(Long.parseLong(args[2]));
        ZooKeeperSettings settings = new ZooKeeperSettings(
                "zookeeper",
                List.of(HostPort.parse(args[0], 2181)),
                "",
                Map.of(),
                ZooDefs.Ids.OPEN_ACL_UNSAFE,
                Duration.ofMillis(500),
                false,
                Optional.empty());
        try (ZooKeeperDcs dcs = new ZooKeeperDcs(settings, Path.of(args[1]), ttl)) {
            Lease lease = dcs.grant(ttl, Ensemble.WAIT_TIMEOUT);
            if (!dcs.put(
                            args[3],
                            "of the killed".getBytes(StandardCharsets.UTF_8),
                            Expect.absent(),
                            Optional.of(lease),
                            Ensemble.WAIT_TIMEOUT)
                    .written()) {
                throw new IllegalStateException("the key already exists");
            }
            System.out.println(lease.id());
            while (System.in.read() >= 0) {
                // Block until the test kills this process.
            }
        }
        System.exit(0);
    }
}
