package org.pgregent.it;

import static org.assertj.core.api.Assertions.assertThat;

import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.pgregent.it.GuideCluster.Machine;

/** The certificates of all nodes expire, and then the primary's PostgreSQL is killed. */
@Tag("setup")
@Timeout(1200)
class ExpiredCertificatesIT {

    private static final String EXPIRE = """
            cd /etc/pgregent
            openssl x509 -x509toreq -in node.crt -key node.key -copy_extensions copy |
                openssl x509 -req -copy_extensions copy -CA ca.crt -CAkey ca.key -set_serial $RANDOM -days 0 -out expired
            install -g postgres -m 640 expired node.crt
            sudo -u postgres psql -Xc 'SELECT pg_reload_conf(), pg_sleep(1)'
            """;

    private static final String KILL_AND_COMMIT = """
            kill -KILL $(head -1 "$(sudo -u postgres psql -XAtc 'SHOW data_directory')/postmaster.pid")
            timeout 120 sh -c 'until sudo -u postgres psql -Xc "CREATE TABLE kept ()"; do sleep 1; done'
            """;

    /** Imitates the restrictions of pgregent-renew.service. */
    private static final String CONFINED_RENEWAL = """
            unshare --mount sh -ec '
                mount --bind /etc/pgregent /etc/pgregent
                mount -t tmpfs none /tmp
                for directory in / /etc /usr /run /var/lib/postgresql; do mount -o remount,bind,ro $directory; done
                setpriv --no-new-privs --bounding-set -all,+chown,+dac_override,+fowner,+kill,+setgid,+setuid \\
                    regent renew --if-due'
            """;

    @RegisterExtension
    final GuideCluster cluster = new GuideCluster();

    @Test
    void commitsResumeHealthNamesTheCauseAndARenewalCuresIt() throws Exception {
        Machine n1 = cluster.node(1);
        Machine n2 = cluster.node(2);
        cluster.onAll(EXPIRE);

        n1.run(KILL_AND_COMMIT);

        n1.await("regentctl health || true", "^DEGRADED[^\n]*certificates of n1, n2 and n3 have expired");
        assertHealthNamesTheCertificates(n1);
        assertHealthNamesTheCertificates(n2);

        // An agent that starts now cannot reach the DCS.
        cluster.node(3).run("systemctl restart pgregent");
        assertHealthNamesTheCertificates(cluster.node(3));
        cluster.node(3).await("cat /run/agent.log", "has expired: renew it");

        n2.run("regent renew");
        assertHealthNamesTheCertificates(n2);
        cluster.node(3).run("regent renew");
        n1.run(CONFINED_RENEWAL);
        cluster.primary();
        n2.await("regentctl health", "^OK");
        n2.awaitTrue("to_regclass('kept') IS NOT NULL");
    }

    private static void assertHealthNamesTheCertificates(Machine machine) throws Exception {
        String health = machine.run("! regentctl health");
        assertThat(health.lines().findFirst().orElseThrow()).contains("expired", "regent renew");
        assertThat(health).doesNotContain("regent recover");
    }
}
