package org.pgregent.soak.operation;

import java.time.Instant;
import java.util.Comparator;
import org.pgregent.soak.check.Commit;
import org.pgregent.soak.check.History;
import org.pgregent.soak.cluster.Choices;
import org.pgregent.soak.cluster.Cluster;
import org.pgregent.soak.machine.Software;

/** Undoes an upgrade. All commits made before the upgrade must remain, and none made on the new version. */
final class UpgradeBack extends Operation {
    private final Instant began = Instant.now();

    UpgradeBack(Cluster cluster, Choices choices) {
        super(cluster, choices);
    }

    @Override
    public boolean isPossible() {
        return cluster.holdsAStandby();
    }

    @Override
    public void run() throws Exception {
        terminal.start("regentctl upgrade --back", Cluster.TYPED_NAME).succeeds();
    }

    @Override
    public void resume() throws Exception {
        Upgrade.awaitTheAgents(terminal);
    }

    @Override
    public void verify(boolean succeeded) throws Exception {
        if (!isOld(cluster.workload().awaitCommit())) {
            require(!succeeded, "The return has succeeded, but the primary still runs the new version");
            return;
        }
        Instant upgraded = cluster.ledger().commits().stream()
                .filter(commit -> isOld(commit) && commit.acknowledged().isBefore(began))
                .map(Commit::acknowledged)
                .max(Comparator.naturalOrder())
                .orElseThrow();
        cluster.ledger()
                .branch(
                        new History.Cut(cluster.ledger().current(), upgraded.plusNanos(1)),
                        commit -> isOld(commit) && commit.acknowledged().isAfter(began));
        terminal.start("regentctl upgrade --finish", "y\n").succeeds();
    }

    private static boolean isOld(Commit commit) {
        return commit.server().version() == Software.OLD_VERSION;
    }
}
