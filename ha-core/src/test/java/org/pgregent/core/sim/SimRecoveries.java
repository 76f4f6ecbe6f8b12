package org.pgregent.core.sim;

import java.net.URI;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.function.Consumer;
import org.pgregent.core.cluster.RecoveryProof;
import org.pgregent.core.model.QuorumRecovery;
import org.pgregent.core.model.RecoveryNotice;
import org.pgregent.core.model.RecoveryReport;
import org.pgregent.core.port.Recoveries;

/** A node's records of {@code regent recover}, and its queries for those of the other agents. */
final class SimRecoveries extends SimPort implements Recoveries {

    /** The files, which survive a crash, and the deliberate bugs in their use. */
    static final class Disk {
        String quorumSecret = "first";
        List<QuorumRecovery> history = List.of();
        Optional<RecoveryNotice> removal = Optional.empty();

        /** The answer of a thief who has taken the place of this node's agent. */
        Optional<RecoveryReport> forgedReport = Optional.empty();

        boolean ignoresNotices;
        boolean losesRemoval;
        boolean skipsProof;
    }

    private final Disk disk;

    SimRecoveries(SimNode node, SimProcess process) {
        super(node, process);
        this.disk = node.recoveries;
    }

    @Override
    public List<QuorumRecovery> history() {
        return disk.history;
    }

    @Override
    public boolean replacesOwnQuorum(RecoveryNotice notice) {
        if (disk.skipsProof) {
            return disk.history.stream().map(QuorumRecovery::notice).noneMatch(notice::equals);
        }
        return !disk.ignoresNotices && RecoveryProof.isSignedWith(disk.quorumSecret, notice);
    }

    @Override
    public boolean hasLeftQuorum(int serverId) {
        return false;
    }

    @Override
    public Optional<RecoveryNotice> savedRemoval() {
        return disk.losesRemoval ? Optional.empty() : disk.removal;
    }

    @Override
    public void saveRemoval(RecoveryNotice notice) {
        disk.removal = Optional.of(notice);
    }

    @Override
    public void query(String apiUrl, Duration timeout, Consumer<Optional<RecoveryReport>> done) {
        requireAlive();
        SimNode other = cluster.node(URI.create(apiUrl).getHost());
        boolean answers = other.isAgentResponsive() && cluster.network().openBothWays(node.index(), other.index());
        Optional<RecoveryReport> report = answers ? reportOf(other) : Optional.empty();
        process.deliver(
                report.isPresent() ? cluster.network().latency() : timeout.toNanos(), () -> done.accept(report));
    }

    private static Optional<RecoveryReport> reportOf(SimNode other) {
        return other.recoveries.forgedReport.or(() -> other.agent().flatMap(SimAgent::recoveryReport));
    }
}
