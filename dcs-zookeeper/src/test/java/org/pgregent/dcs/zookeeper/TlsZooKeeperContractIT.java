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
@Tag("long")
class TlsZooKeeperContractIT extends DcsContract {

    @Override
    protected DcsFixture openFixture() throws Exception {
        ZooKeeperServer servers = ZooKeeperServer.of(1);
        TestCertificates authority = TestCertificates.in(servers.folder().resolve("tls"));
        TestCertificates.Issued server = authority.issue("zk1", "IP:127.0.0.1");
        TestCertificates.Issued agent = authority.issue("agent");
        servers.withTls(authority, server, "need").started();
        return new ExternalFixture(
                servers,
                true,
                "/shared/ours",
                Map.of(
                        "use_ssl",
                        true,
                        "cacert",
                        authority.ca().toString(),
                        "cert",
                        agent.certificate().toString(),
                        "key",
                        agent.key().toString(),
                        "set_acls",
                        Map.of("CN=agent", List.of("ALL"))));
    }
}
