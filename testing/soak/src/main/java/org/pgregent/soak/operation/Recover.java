package org.pgregent.soak.operation;

import java.io.IOException;
import java.time.Instant;
import java.util.List;
import java.util.Optional;
import org.pgregent.soak.check.Health;
import org.pgregent.soak.check.History;
import org.pgregent.soak.cluster.Choices;
import org.pgregent.soak.cluster.Cluster;
import org.pgregent.soak.cluster.Waiting;
import org.pgregent.soak.machine.Command;
import org.pgregent.soak.machine.Machine;

/**
 * Tests {@code regent recover}: two machines fail, and the third continues alone. When the two boot again, they must
 * keep PostgreSQL stopped. Finally they are invited back into the cluster.
 */
final class Recover extends Operation {
    private final List<Machine> lost = cluster.except(terminal);
    private final Instant began = Instant.now();

    /** The survivor or the archive has every commit that was acknowledged before this time. */
    private Instant safe;

    private Instant outage;
    private Optional<Instant> named = Optional.empty();

    Recover(Cluster cluster, Choices choices) {
        super(cluster, choices);
    }

    @Override
    public boolean isPossible() {
        return !cluster.holdsAStandby();
    }

    @Override
    public void prepare() throws Exception {
        safe = Instant.now();
        cluster.workload().checkRows(terminal.address());
        if (terminal != cluster.primary() && !choices.oneIn(3)) {
            // Make the surviving standby fall behind, so that it must fetch the missing WAL from the archive.
            terminal.cutOffFrom(lost);
            choices.pause(12, 20);
            safe = cluster.workload().awaitCommit().sent();
            archiveTheWal();
        }
        for (Machine machine : lost) {
            machine.losePower();
        }
        terminal.acceptAllPackets();
        Waiting.until("the advice to recover", () -> {
            Health health = cluster.health().ask(terminal);
            return health.state() == Health.State.DOWN && health.summary().contains("regent recover");
        });
        outage = Instant.now();
        if (cluster.primary() == terminal) {
            safe = outage;
        }
    }

    private void archiveTheWal() throws IOException, InterruptedException {
        String psql = "sudo -u postgres psql -XAtc \"SELECT %s\"";
        String segment = cluster.primary().run(psql.formatted("pg_walfile_name(pg_switch_wal())"));
        String isArchived = psql.formatted("last_archived_wal >= '" + segment + "' FROM pg_stat_archiver");
        Waiting.until(
                "the archiving of " + segment,
                () -> cluster.primary().run(isArchived).equals("t"));
    }

    @Override
    public void run() throws Exception {
        Command recovery = terminal.start("regent recover", Cluster.TYPED_NAME);
        recovery.succeeds();
        named = Optional.of(Instant.parse(recovery.printed("The data ends with the commit of (\\S+),")));
    }

    @Override
    public void resume() throws Exception {
        repeatUntil(() -> cluster.ledger().last().sent().isAfter(outage));
    }

    @Override
    public void finish() throws Exception {
        cluster.workload().awaitCommit();
        Instant complete = named.filter(safe::isBefore).orElse(safe);
        cluster.ledger()
                .branch(
                        new History.Cut(cluster.ledger().current(), complete, named.orElse(outage)),
                        commit -> commit.acknowledged().isAfter(outage));
        cluster.workload().checkRows(terminal.address());

        try {
            bringBackTheLostMachines();
        } finally {
            cluster.noteSplit(began);
        }
    }

    private void bringBackTheLostMachines() throws IOException, InterruptedException {
        for (Machine machine : lost) {
            machine.boot();
        }
        for (Machine machine : lost) {
            Waiting.until(machine + " to learn of the recovery", () -> {
                cluster.checkOnePrimary();
                return cluster.health().ask(machine).summary().contains("no longer a member");
            });
        }
        for (Machine machine : lost) {
            cluster.runWithToken(
                    terminal.start("regent invite", ""), List.of(machine), "regent join", Cluster.TYPED_NAME);
        }
        lost.get(0).run("regent refresh");
    }
}
