package org.pgregent.it;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.sql.Connection;
import java.sql.DriverManager;
import java.sql.SQLException;
import java.sql.Statement;
import java.util.List;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.pgregent.it.GuideCluster.Machine;

/** Follows docs/rotation.md after the machine n3 was stolen. Its agent and its PostgreSQL keep running. */
@Tag("setup")
@Timeout(1800)
class RotationGuideIT {

    private static final String EXPOSED = "/var/lib/pgbackrest/old";

    @RegisterExtension
    final GuideCluster cluster = new GuideCluster();

    private static Connection login(Machine machine, String user, String password) throws SQLException {
        return DriverManager.getConnection(url(machine), user, password);
    }

    private static String url(Machine machine) {
        return "jdbc:postgresql://" + machine.address + "/postgres?sslmode=require&socketTimeout=120";
    }

    private static String secret(Machine machine, String section) throws Exception {
        return machine.run("cat /etc/pgregent/node.yml")
                .replaceFirst("(?s).*?" + section + ":.*?(password|secret): \"?(\\w+).*", "$2");
    }

    private static void cannotReadFiles(Machine machine, String user, String password) throws SQLException {
        try (Connection connection = login(machine, user, password);
                Statement thief = connection.createStatement()) {
            assertThatThrownBy(() -> thief.execute("COPY kept FROM '/etc/pgregent/node.yml'"))
                    .hasMessageContaining("pg_read_server_files");
        }
    }

    @Test
    void theFilesOfAStolenMachineOpenNothingAfterARotationThatWasInterrupted() throws Exception {
        DocPage page = cluster.page("rotation.md");
        Machine n1 = cluster.node(1);
        Machine n2 = cluster.node(2);
        Machine stolen = cluster.node(3);
        n1.sql("CREATE USER app PASSWORD 'secret'; CREATE TABLE kept (step text); GRANT ALL ON kept TO app");
        // An adopted database may still hash passwords with MD5, which pg_hba.conf does not accept for the agent's
        // roles.
        n1.run("regentctl edit-config -p work_mem=7MB -p"
                + " password_encryption=md5 -p authentication_timeout=600 --force");
        // The role remains after the pooler was disabled, and no agent changes its password then.
        n1.sql("SET password_encryption = 'scram-sha-256'; CREATE USER pgregent_pooler PASSWORD 'stolen'");
        stolen.run("regentctl edit-config -p archive_cleanup_command='true planted' --force");
        n1.sql("CREATE USER backdoor; GRANT pg_read_server_files TO backdoor");
        n1.sql("ALTER ROLE replicator SUPERUSER; GRANT backdoor TO replicator, pgregent_pooler");
        n1.sql("GRANT EXECUTE ON FUNCTION lo_import(text) TO backdoor");
        stolen.run("regentctl edit-config --force -s postgresql.backup.drill_days=0 -s postgresql.backup.trusted=true");
        n1.run("BACKUP_PASSPHRASE=stolen regentctl backup enable --encrypt --repo " + EXPOSED);
        n1.sql("ALTER SYSTEM SET recovery_end_command = 'true altered'");
        cluster.raiseServersVersion();
        String superuser = secret(stolen, "superuser");
        String started = n1.sql("SELECT pg_postmaster_start_time()");
        try (Connection connection = login(n1, "app", "secret");
                Statement client = connection.createStatement();
                Connection asPooler = login(n1, "pgregent_pooler", "stolen");
                Connection thief = login(n2, "postgres", superuser)) {
            String rotate = page.block("--without");
            String plan = n2.start(rotate, "n\n").exitsWith(1);
            assertThat(plan)
                    .contains("archive_cleanup_command: \"true planted\"", "role \"backdoor\"", "not confirmed")
                    .contains("may execute lo_import")
                    .doesNotContain("work_mem");
            assertThat(plan.split("BEGIN CERTIFICATE", -1)).hasSize(3);
            n2.run("cp /etc/pgregent/ca-bundle.crt /mnt/shared && chmod 644 /mnt/shared/ca-bundle.crt");
            String verifying = "PGPASSWORD=secret psql -Atc 'SELECT 1' 'host=" + n1.address
                    + " user=app dbname=postgres sslmode=verify-full sslrootcert=/mnt/shared/ca-bundle.crt'";
            n2.run(verifying);

            // The first attempt ends when only n2 has its new files.
            n1.run("mkdir -p /etc/pgregent/node.key.new/obstacle");
            UnfinishedLogin halted = new UnfinishedLogin(url(n2), "postgres", superuser);
            SetupProcess first = n2.start(rotate, "y\ny\n");
            assertThat(stolen.start("regent rotate " + first.token(), "").exitsWith(1))
                    .contains("n3 is not among");
            n1.start(page.block("token"), first.token() + "\n").exitsWith(1);
            assertThat(first.exitsWith(1)).contains("true altered", "repeat the commands on all machines");
            // The thief was locked out before the first new file was written.
            assertThat(thief.isValid(60)).isFalse();
            assertThatThrownBy(halted::finish).hasCauseInstanceOf(SQLException.class);
            assertThat(asPooler.isValid(60)).isFalse();
            assertThatThrownBy(() -> login(n2, "postgres", superuser))
                    .hasMessageContaining("password authentication failed");
            cannotReadFiles(n1, "replicator", secret(stolen, " replication"));
            cannotReadFiles(n1, "pgregent_pooler", "stolen");
            client.execute("INSERT INTO kept VALUES ('interrupted')");
            n1.run("rm -r /etc/pgregent/node.key.new");

            // A session may set its own role's password. This loop ends when the rotation has prevailed.
            SetupProcess resetting = stolen.start("""
                    set +o pipefail
                    export PGPASSWORD=%s PGOPTIONS='-c password_encryption=scram-sha-256'
                    until while echo "ALTER ROLE CURRENT_USER PASSWORD '$PGPASSWORD';"; do sleep 0.1; done |
                        psql -h %s -U replicator postgres 2>&1 | grep 'password authentication failed'; do :; done
                    """.formatted(secret(stolen, " replication"), n1.address), "");
            SetupProcess second = n2.start(rotate, "y\ny\n");
            SetupProcess other = n1.start("regent rotate -", second.token() + "\n");
            second.awaitOutput("Stopping the agents");
            long began = System.nanoTime();
            for (SetupProcess each : List.of(second, other)) {
                System.out.println(each.succeeds());
                assertThat(each.text())
                        .contains("The secrets are replaced on n1, n2.", "STILL TO BE CHANGED")
                        .doesNotContain("WARNING", "rotate regent1-", secret(n1, "superuser"));
            }
            GuideCluster.printTime("from the stop of the agents to the end of the rotation", began);
            resetting.succeeds();
            client.execute("INSERT INTO kept VALUES ('rotated')");
            n2.run(verifying);
        }
        assertThat(n1.sql("SELECT pg_postmaster_start_time()")).isEqualTo(started);
        assertThat(n1.run("regentctl show-config"))
                .contains("work_mem: 7MB", "synchronous_mode: quorum")
                .doesNotContain("pause");

        for (Machine member : List.of(n1, n2)) {
            assertThatThrownBy(() -> login(member, "pgregent_pooler", "stolen"))
                    .hasMessageContaining("password authentication failed");
            assertThatThrownBy(() -> login(member, "postgres", superuser))
                    .hasMessageContaining("password authentication failed");
            assertThat(stolen.start(
                                    "PGPASSWORD=%s psql 'host=%s user=replicator replication=true' -c IDENTIFY_SYSTEM"
                                            .formatted(secret(stolen, " replication"), member.address),
                                    "")
                            .exitsWith(2))
                    .contains("password authentication failed");
            assertThat(stolen.run("curl -sk -u regent:%s -X POST https://%s:8008/reload"
                            .formatted(secret(stolen, "restapi"), member.address)))
                    .isEqualTo("not authenticated");
            // The thief trusts the new CA, and the quorum still does not accept the certificate.
            assertThat(stolen.start(
                                    ("cd /etc/pgregent; echo srvr | timeout 20 openssl s_client"
                                                    + " -quiet -cert node.crt -key node.key -connect %s:2181")
                                            .formatted(member.address),
                                    "")
                            .exitsWith(1))
                    .doesNotContain("Mode:");
            assertThat(secret(member, "embedded")).isNotEqualTo(secret(stolen, "embedded"));
        }
        n1.awaitTrue("array_agg(application_name || ' ' || sync_state) = '{n2 quorum}' FROM pg_stat_replication");

        // Existing connections would hide a password or a certificate that does not work.
        n1.run("regentctl switchover --candidate n2 --force");
        n2.awaitTrue("array_agg(application_name) = '{n1}' FROM pg_stat_replication WHERE state = 'streaming'");
        assertThat(n2.sql("SELECT count(*) FROM kept")).isEqualTo("2");
        assertThat(stolen.sql("SELECT pg_is_in_recovery()")).isEqualTo("t");
        n2.run(page.block("renew"));
        restoresFromTheExposedRepositoryOnlyOnRequest(page, n2, n1);
    }

    private static void restoresFromTheExposedRepositoryOnlyOnRequest(DocPage page, Machine primary, Machine standby)
            throws Exception {
        // This makes the first drill due.
        primary.run("regentctl edit-config -s postgresql.backup.drill_days=7 --force");
        primary.await("! regentctl health", "repository is not trusted");
        assertThat(standby.start("regentctl restore --to latest", "n\n").exitsWith(1))
                .contains("not trusted");
        assertThat(standby.run("curl -sk -u regent:%s -X POST https://%s:8008/regent/v1/drills"
                        .formatted(secret(standby, "restapi"), standby.address)))
                .contains("not confirmed");
        primary.run("regentctl reinit " + standby.name + " --force --wait");
        standby.awaitTrue("count(*) = 1 FROM pg_stat_wal_receiver");
        assertThat(standby.run("cat /run/agent.log"))
                .contains("because the backup repository is not trusted")
                .doesNotContain("from the latest backup", "restore drill");
        assertThat(primary.run("cat /run/agent.log")).doesNotContain("restore drill");

        primary.run("regentctl backup disable --force");
        assertThat(primary.run("BACKUP_PASSPHRASE=stolen regentctl backup enable --force --encrypt --repo " + EXPOSED))
                .contains("is not trusted");
        assertThat(primary.start(page.block("--encrypt"), "new\nnew\n").succeeds())
                .contains("The new repository is trusted");
        assertThat(standby.start("regentctl restore --to latest --from " + EXPOSED, "y\n")
                        .succeeds())
                .contains("not trusted", "has no later commit");
        assertThat(standby.start("regentctl restore --replace-cluster", "no\n").exitsWith(1))
                .contains("WARNING: The copy is from a repository that is not trusted", "WILL DISAPPEAR");

        primary.run("regentctl edit-config -s postgresql.backup.trusted=false --force");
        primary.start(page.block("backup trust"), "y\n").succeeds();
        assertThat(primary.run("regentctl show-config")).contains("trusted: true");
    }
}
