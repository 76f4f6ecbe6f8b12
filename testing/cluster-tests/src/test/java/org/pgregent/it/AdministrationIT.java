package org.pgregent.it;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.net.URI;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.api.io.TempDir;
import org.pgregent.admin.Admin;
import org.pgregent.admin.model.ManualFailover;
import org.pgregent.admin.model.RefusedException;
import org.pgregent.it.GuideCluster.Machine;

/**
 * Uses the administration API as docs/api.md shows it. Agents from before that API create the cluster, take its first
 * backup and upgrade it, so the present agents must also work with what those have stored.
 */
@Tag("heavy")
@Tag("backup")
@Tag("generation")
@Timeout(2400)
class AdministrationIT {
    private static final String EARLIER_COMMIT = "21a71e62";
    private static final String HEALTH = "regentctl health || true";
    private static final Duration LIMIT = Duration.ofMinutes(5);
    private static final String PASSWORD =
            "sed -n '/^restapi:/,$s/^ *password: //p' /etc/pgregent/node.yml | head -1 | cut -d' ' -f1 | xargs";

    @RegisterExtension
    final GuideCluster cluster = new GuideCluster(false);

    @TempDir
    Path directory;

    @Test
    void administersAClusterOfEarlierAgents() throws Exception {
        createWithEarlierAgents();
        replaceTheAgents();
        followThePage();
        changeTheLeader();
        assertThat(cluster.node(1).run("regentctl backup verify")).contains("The drill has passed");
    }

    private void createWithEarlierAgents() throws Exception {
        Path earlier = Files.createDirectory(cluster.shared().resolve("earlier"));
        Files.copy(EarlierBuild.jar(EARLIER_COMMIT, directory), earlier.resolve("pgregent.jar"));
        Machine n1 = cluster.node(1);
        n1.run("cp -r /mnt/program/bin /mnt/shared/earlier; chmod -R a+rX /mnt/shared/earlier");
        install("/mnt/shared/earlier");
        cluster.installCurrentTools();
        cluster.installPostgres("17.10");
        cluster.installPostgres("18.6");
        cluster.create(17, "");
        n1.sql("CREATE TABLE kept AS SELECT generate_series(1, 1000) n");
        n1.run("regentctl backup enable --repo /var/lib/pgbackrest");
        n1.await("regentctl backup list", "Last successful drill: \\d");
        n1.await(HEALTH, "^OK");
        n1.run("regentctl upgrade --new-version 18 --force");
        n1.start("regentctl upgrade --finish", "y\ny\n").succeeds();
        cluster.primary().run("regentctl backup now");
    }

    private void install(String program) throws Exception {
        cluster.onAll("ln -sf " + program + "/bin/regent " + program + "/bin/regentctl /usr/bin");
    }

    private void replaceTheAgents() throws Exception {
        Machine primary = cluster.primary();
        String started = primary.sql("SELECT pg_postmaster_start_time()");
        install("/mnt/program");
        primary.run("regentctl pause main --wait");
        for (Machine machine : cluster.nodes()) {
            machine.run("systemctl stop pgregent; cat /run/agent.log; : >/run/agent.log; systemctl start pgregent");
            machine.await("cat /run/agent.log", "no action");
        }
        primary.run("regentctl resume main --wait");
        primary.await(HEALTH, "^OK");
        assertThat(primary.sql("SELECT pg_postmaster_start_time()")).isEqualTo(started);
        assertThat(primary.run("regentctl backup list")).containsPattern("Last successful drill: \\d");
    }

    private void followThePage() throws Exception {
        Machine primary = cluster.primary();
        Machine standby = cluster.except(primary).get(0);
        DocPage page = cluster.page("api.md").with("db1", standby.address).with("db2", primary.address);
        String prepare = "cd /tmp; cp /etc/pgregent/ca.crt .; export REGENT_PASSWORD=$(" + PASSWORD + ")\n";

        Files.writeString(cluster.shared().resolve("Example.java"), page.block("class BackUpAndRestore"));
        String printed = standby.run(prepare + "java -cp /mnt/program/pgregent.jar /mnt/shared/Example.java");
        String psql = printed.substring(printed.lastIndexOf("psql ")).strip();
        String count = "sudo -u postgres " + psql + " -XAtc 'SELECT count(*) FROM kept'";
        assertThat(primary.run(count)).isEqualTo("1000\n");
        primary.run("regentctl restore --discard");

        primary.sql("INSERT INTO kept VALUES (0)");
        standby.run(prepare + page.block("api()"));
        assertThat(primary.run(count)).isEqualTo("1001\n");
        assertThat(standby.run("regentctl operations")).containsPattern("my-backup +succeeded");
        primary.run("regentctl restore --discard");
    }

    private void changeTheLeader() throws Exception {
        Machine first = cluster.primary();
        Machine second = cluster.except(first).get(0);
        Path ca = Files.writeString(directory.resolve("ca.crt"), first.run("cat /etc/pgregent/ca.crt"));
        Admin admin = Admin.builder(List.of(URI.create("https://" + second.address + ":8008")))
                .ca(ca)
                .credentials("regent", first.start(PASSWORD, "").succeeds().strip())
                .build();
        assertThatThrownBy(() -> admin.switchover("absent")).isInstanceOf(RefusedException.class);

        admin.withId("once").switchover(second.name).await(LIMIT);
        assertThat(cluster.primary()).isSameAs(second);
        admin.failover(new ManualFailover(first.name, false, false)).await(LIMIT);
        assertThat(cluster.primary()).isSameAs(first);

        assertThat(admin.withId("once").switchover(second.name).await(LIMIT).name())
                .isEqualTo(second.name);
        assertThat(cluster.primary())
                .as("the repeated request has not run again")
                .isSameAs(first);
    }
}
