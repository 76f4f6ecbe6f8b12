package org.pgregent.it;

import static org.assertj.core.api.Assertions.assertThat;

import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.function.Predicate;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.api.io.TempDir;
import org.pgregent.it.GuideCluster.Machine;
import org.pgregent.soak.check.Commit;
import org.pgregent.soak.check.History;
import org.pgregent.soak.client.Workload;

/**
 * Takes one cluster through the main events of its life while clients write, and checks their rows after each. bin/soak
 * runs the same events in random order. No other test of .ci/run has machines on which these commands could run.
 *
 * <p>The class has the tag "heavy" because each command must succeed at once, which it may not on an overloaded
 * machine.
 */
@Tag("ci")
@Tag("heavy")
@Tag("backup")
@Tag("generation")
@Tag("setup")
@Timeout(1800)
class LifeIT {
    private static final String HEALTH = "regentctl health || true";

    @RegisterExtension
    final GuideCluster cluster = new GuideCluster(false);

    @TempDir
    Path directory;

    private Workload workload;

    @Test
    void noRowIsLostButThoseThatTheOperatorDiscards() throws Exception {
        workload = new Workload(directory.resolve("ca.crt"), System.out::println);
        try {
            create();
            enableBackups();
            loseThePrimary();
            replaceTheCluster(restoreACopy());
            upgrade();
            rotate();
        } finally {
            workload.close();
        }
    }

    private void create() throws Exception {
        cluster.installCurrentTools();
        // Not every pair of minor releases can be upgraded; see docs/upgrading.md.
        cluster.installPostgres("17.10");
        cluster.installPostgres("18.6");
        cluster.create(17, "");
        cluster.primary().sql(workload.schema());
        giveClients("ca.crt");
        for (Machine machine : cluster.nodes()) {
            workload.startWritersOf(machine.name, machine.address);
        }
        workload.awaitCommit();
    }

    private void enableBackups() throws Exception {
        cluster.node(1).run("regentctl backup enable --repo /var/lib/pgbackrest");
        cluster.node(1).await("regentctl backup list", "Last successful drill: \\d");
    }

    private void loseThePrimary() throws Exception {
        Machine lost = cluster.primary();
        lost.powerOff();
        checkRows(cluster.except(lost));
        lost.run("systemctl start pgregent");
        checkAllNodes();
    }

    /** The recovery has to cross the failover. */
    private History.Cut restoreACopy() throws Exception {
        Instant requested = workload.awaitCommit().acknowledged();
        SetupProcess restore = cluster.node(3).start("regentctl restore --to " + requested, "");
        assertThat(restore.succeeds()).doesNotContain("WARNING");
        Instant named = Instant.parse(restore.awaitOutput("(?<=has the commits up to )\\S+"));
        assertThat(named).isBeforeOrEqualTo(requested);

        String psql = restore.awaitOutput("(?<=Connect:).*").replace("DATABASE", Workload.NAME);
        String rows = cluster.node(3)
                .start(psql + " -XAtc '" + Workload.ROWS + "'", "")
                .succeeds();
        History.Cut content = new History.Cut(workload.ledger().current(), requested, named);
        workload.ledger().check("The copy", Workload.parseRows(rows), content);
        return content;
    }

    private void replaceTheCluster(History.Cut copy) throws Exception {
        Predicate<Commit> onRestoredData = workload.markData();
        assertThat(cluster.node(3)
                        .start("regentctl restore --replace-cluster", "main\n")
                        .succeeds())
                .contains("ALL COMMITS AFTER " + copy.end());
        assertThat(workload.awaitCommit()).matches(onRestoredData, "made on the restored data");
        workload.ledger().branch(copy, onRestoredData);
        checkAllNodes();
    }

    private void upgrade() throws Exception {
        Machine held = cluster.except(cluster.primary()).get(0);
        held.await(HEALTH, "^OK");
        held.run("regentctl upgrade --new-version 18 --force --hold " + held.name);
        assertThat(workload.awaitCommit().server().version()).isEqualTo(18);
        checkRows(cluster.except(held));

        held.start("regentctl upgrade --finish", "y\ny\n").succeeds();
        checkAllNodes();
        cluster.onAll("test -z \"$(find /var/lib/postgresql/17 -maxdepth 1 -name '*.former-*')\"");
    }

    private void rotate() throws Exception {
        Machine n1 = cluster.node(1);
        n1.await(HEALTH, "^OK");
        Commit.Server primary = workload.awaitCommit().server();
        String formerCa = Files.readString(directory.resolve("ca.crt"));
        SetupProcess rotation = n1.start("regent rotate --yes", "");
        String token = rotation.token();
        giveClients("ca-bundle.crt");
        List<SetupProcess> commands = new ArrayList<>(List.of(rotation));
        for (Machine other : cluster.except(n1)) {
            commands.add(other.start("regent rotate -", token + "\n"));
        }
        for (SetupProcess command : commands) {
            command.succeeds();
        }
        giveClients("ca.crt");
        assertThat(directory.resolve("ca.crt")).content().doesNotContain(formerCa);
        assertThat(workload.awaitCommit().server()).isEqualTo(primary);
        checkAllNodes();

        n1.start("regentctl backup trust", "y\n").succeeds();
        n1.await(HEALTH, "^OK");
        assertThat(n1.run("regentctl backup verify")).contains("The drill has passed");
    }

    private void giveClients(String file) throws Exception {
        workload.trust(cluster.node(1).run("cat /etc/pgregent/" + file));
    }

    private void checkAllNodes() throws Exception {
        cluster.primary();
        checkRows(cluster.nodes());
    }

    private void checkRows(List<Machine> machines) throws Exception {
        workload.awaitCommit();
        for (Machine machine : machines) {
            machine.awaitTrue("true");
            workload.checkRows(machine.address);
        }
        workload.checkOnePrimary(List.of());
    }
}
