package org.pgregent.core.rules;

import java.time.Duration;
import java.util.List;
import java.util.Optional;
import org.pgregent.core.decide.Action;
import org.pgregent.core.decide.Decision;
import org.pgregent.core.decide.Situation;
import org.pgregent.core.model.NodeName;
import org.pgregent.core.model.SlotPlan;
import org.pgregent.core.race.Race;

/** Failsafe mode on a standby: prevents any promotion while a primary may be running without the leader key. */
final class FailsafeMember {

    private static final Duration SOON = Duration.ofSeconds(1);

    private FailsafeMember() {}

    static Optional<Decision> preventPromotion(Situation s) {
        Optional<String> reason = reason(s);
        if (reason.isEmpty()
                || s.anotherLeads()
                || !s.postgres().isReplica()
                || s.node().promotionRequested()) {
            return Optional.empty();
        }
        if (s.iLead()) {
            return s.releaseKey("released the leader key: " + reason.get());
        }
        String why = "not racing for leadership: " + reason.get();
        return queryPrimary(s, why).or(() -> advanceSlots(s, why)).or(() -> s.waitBecause(why, SOON));
    }

    private static Optional<String> reason(Situation s) {
        // A primary in failsafe mode asks only the members in /failsafe, so any other member cannot tell whether one is
        // running. Such a member may promote only if the operator has requested that while there was no leader.
        boolean vouched = s.isFailoverCandidate() && s.wasRequestedWithoutLeader();
        if (!vouched && s.failsafe().excludes(s.me(), s.cluster(), s.settings())) {
            return Optional.of("this node is not in the /failsafe key");
        }
        return s.node().failsafe().acceptances().stream()
                .findFirst()
                .map(a -> a.primary() + " is running as primary in failsafe mode");
    }

    /** Queries the primary whose failsafe request this node accepted. If it was demoted, this node may promote. */
    private static Optional<Decision> queryPrimary(Situation s, String why) {
        List<NodeName> others = Race.others(s);
        boolean isMember = s.node().failsafe().acceptances().stream().anyMatch(a -> others.contains(a.primary()));
        boolean justQueried =
                s.node().peers().pending() || s.isRecent(s.node().peers().queriedNanos(), SOON);
        return isMember && !justQueried ? s.then(new Action.ProbeMembers(others), why) : Optional.empty();
    }

    static Optional<Decision> advanceSlotsWithoutDcs(Situation s) {
        return advanceSlots(s, "DCS is not accessible");
    }

    /** During a DCS outage, advances idle slots to the positions in the primary's failsafe request, to free WAL. */
    private static Optional<Decision> advanceSlots(Situation s, String why) {
        if (!s.postgres().isReplica()
                || !s.settings().useSlots()
                || s.node().failsafe().acceptances().size() != 1) {
            return Optional.empty();
        }
        SlotPlan plan = SlotPlanner.advanceTo(
                s, s.node().failsafe().acceptances().get(0).slots());
        return plan.isEmpty() ? Optional.empty() : s.thenSleep(new Action.SyncSlots(plan), why, s.memory());
    }
}
