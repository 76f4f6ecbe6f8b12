package org.pgregent.it;

import static org.assertj.core.api.Assertions.assertThat;

import java.sql.Connection;
import java.sql.DriverManager;
import java.sql.Statement;
import java.util.UUID;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.pgregent.it.GuideCluster.Machine;

/** Follows docs/rotation.md. */
@Tag("setup")
@Timeout(1800)
class RotationGuideIT {

    @RegisterExtension
    final GuideCluster cluster = new GuideCluster();

    @Test
    void allSecretsAreReplacedWhileAClientStaysConnected() throws Exception {
        DocPage page = cluster.page("rotation.md");
        Machine n1 = cluster.node(1);
        String password = UUID.randomUUID().toString();
        n1.start("sudo -u postgres psql", "CREATE USER app SUPERUSER PASSWORD '" + password + "'")
                .succeeds();
        // An adopted database may still hash passwords with MD5, which pg_hba.conf does not accept for the agent's
        // roles.
        n1.run("regentctl edit-config -p work_mem=7MB -p password_encryption=md5 --force");
        n1.await("sudo -u postgres psql -Atc 'SHOW password_encryption'", "md5");
        String url = "jdbc:postgresql://" + n1.address + "/postgres?sslmode=require&socketTimeout=120";
        try (Connection connection = DriverManager.getConnection(url, "app", password);
                Statement client = connection.createStatement()) {
            client.execute("CREATE TABLE kept (step text)");

            String superuser = replace("/ superuser:/,/password:/", "password");
            String replication = replace("/ replication:/,/password:/", "password");
            n1.start(page.block("\\password"), (superuser + "\n").repeat(2) + (replication + "\n").repeat(2))
                    .succeeds();
            client.execute("INSERT INTO kept VALUES ('roles')");
            n1.run(page.block("regentctl reload"));
            for (Machine standby : cluster.except(n1)) {
                SetupProcess.await("the new password in the password file", () -> standby.start(
                                "cat /var/lib/postgresql/pgpass", "")
                        .succeeds()
                        .contains(replication));
            }
            // Existing connections would hide a password that does not work.
            n1.sql("SELECT pg_terminate_backend(pid, 60000) FROM pg_stat_replication");
            n1.awaitStandbys();
            n1.await(page.block("health"), "no commit is lost");

            replace("/^restapi:/,/password:/", "password");
            assertThat(n1.run(page.block("regentctl reload"))).doesNotContain("Reload request received");
            cluster.onAll(page.block("systemctl reload"));
            n1.await(page.block("regentctl reload"), "(Reload request received.*){3}");
            client.execute("INSERT INTO kept VALUES ('REST API')");

            cluster.raiseServersVersion();
            n1.run(page.block("pause"));
            cluster.onAll(page.block("systemctl stop"));
            replace("", "secret");
            client.execute("INSERT INTO kept VALUES ('no agents')");
            cluster.onAll(page.block("systemctl start"));
            n1.await("regentctl list", "Leader.*streaming.*streaming");
            n1.run(page.block("resume"));
            n1.await(page.block("health"), "no commit is lost");
            assertThat(n1.run("regentctl show-config")).contains("work_mem: 7MB", "synchronous_mode: quorum");

            for (Machine machine : cluster.nodes()) {
                machine.run(page.block("renew"));
                String serial = machine.run("openssl x509 -noout -serial -in /etc/pgregent/node.crt");
                for (String port : new String[] {"8008", "5432 -starttls postgres"}) {
                    String connect = "openssl s_client -connect " + machine.address + ":" + port;
                    machine.await(connect + " | openssl x509 -noout -serial", serial);
                }
            }
            client.execute("INSERT INTO kept VALUES ('certificates')");
        }
        n1.run("regentctl switchover --candidate n2 --force");
        cluster.node(2).awaitStandbys();
        assertThat(cluster.node(2).sql("SELECT count(*) FROM kept")).isEqualTo("4");
    }

    /** Writes a new secret to a key within a range of lines of every node.yml, as the reader does in an editor. */
    private String replace(String range, String key) throws Exception {
        String secret = UUID.randomUUID().toString();
        for (Machine machine : cluster.nodes()) {
            String edit = "%ss/ %s: .*/ %<s: \"%s\"/".formatted(range, key, secret);
            assertThat(machine.start("sed -i -f - /etc/pgregent/node.yml; cat /etc/pgregent/node.yml", edit)
                            .succeeds())
                    .containsOnlyOnce(secret);
        }
        return secret;
    }
}
