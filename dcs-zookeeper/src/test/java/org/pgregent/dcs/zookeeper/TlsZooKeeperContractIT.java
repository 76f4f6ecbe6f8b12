package org.pgregent.dcs.zookeeper;

import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Tag;
import org.pgregent.dcs.testkit.DcsContract;
import org.pgregent.dcs.testkit.DcsFixture;
import org.pgregent.dcs.testkit.TestCertificates;

/**
 * Runs the DCS contract tests against one ZooKeeper server from the Debian package, with TLS, client certificates, a
 * chroot and ACLs.
 */
@Tag("ci")
@Tag("dcs")
class TlsZooKeeperContractIT extends DcsContract {

    @Override
    protected DcsFixture openFixture() throws Exception {
        ZooKeeperServer servers = ZooKeeperServer.of(1);
        TestCertificates ca = TestCertificates.in(servers.workDirectory().resolve("tls"));
        TestCertificates.Issued server = ca.issue("zk1", "IP:127.0.0.1");
        TestCertificates.Issued agent = ca.issue("agent");
        servers.withTls(ca, server, "need").started();
        return new ExternalFixture(
                servers,
                true,
                "/shared/ours",
                Map.of(
                        "use_ssl",
                        true,
                        "cacert",
                        ca.ca().toString(),
                        "cert",
                        agent.certificate().toString(),
                        "key",
                        agent.key().toString(),
                        "set_acls",
                        Map.of("CN=agent", List.of("ALL"))));
    }
}
