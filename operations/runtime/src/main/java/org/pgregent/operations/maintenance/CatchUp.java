package org.pgregent.operations.maintenance;

import static org.pgregent.operations.maintenance.Waiting.require;

import java.time.Duration;
import java.util.Optional;
import org.pgregent.admin.model.RefusedException;
import org.pgregent.core.model.ClusterView;
import org.pgregent.core.model.Lsn;
import org.pgregent.core.model.MemberView;
import org.pgregent.core.model.NodeName;
import org.pgregent.host.Quantities;

/**
 * Follows a member until it has caught up. Its position in the DCS is older than the leader's, so under load the two
 * are never equal. It has therefore caught up when it reaches a position that the leader had less than one ttl ago. It
 * does no I/O.
 */
final class CatchUp {
    private record Goal(Lsn position, long nanos) {}

    private final NodeName name;
    private Optional<Goal> goal = Optional.empty();
    private Lsn reached = Lsn.ZERO;
    private boolean advanced;

    CatchUp(NodeName name) {
        this.name = name;
    }

    void check(ClusterView cluster, Duration ttl) throws RefusedException {
        MemberView member = cluster.member(name)
                .orElseThrow(() -> new RefusedException("the agent of " + name + " is not running"));
        // A standby that may not be promoted can delay its replay on purpose.
        Optional<Lsn> replayed = member.tags().noFailover() ? Optional.empty() : member.replayed();
        Lsn position = replayed.or(member::position).orElse(Lsn.ZERO);
        advanced = position.isAfter(reached) || member.state().equals("creating replica");
        reached = Lsn.max(reached, position);
        require(member.isRunning(), "PostgreSQL on " + name + " is in the state '" + member.state() + "'");
        if (cluster.isLeader(name) || member.tags().noStream()) {
            return;
        }
        require(RebootCheck.streams(member), name + " does not stream WAL");
        Goal present = new Goal(cluster.optime().orElse(Lsn.ZERO), cluster.readNanos());
        Goal pursued = goal.filter(earlier -> cluster.readNanos() - earlier.nanos() < ttl.toNanos())
                .orElse(present);
        goal = Optional.of(pursued);
        require(
                !position.isBefore(pursued.position()),
                name + " is catching up (" + Quantities.size(position.behind(pursued.position())) + " behind)");
    }

    /** Returns whether the member has made progress since the last call. */
    boolean hasAdvanced() {
        boolean result = advanced;
        advanced = false;
        return result;
    }
}
