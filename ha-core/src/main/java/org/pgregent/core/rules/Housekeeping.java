package org.pgregent.core.rules;

import java.util.List;
import java.util.Optional;
import org.pgregent.core.decide.Action;
import org.pgregent.core.decide.Decision;
import org.pgregent.core.decide.Situation;
import org.pgregent.core.model.MemberView;
import org.pgregent.core.model.PostgresView.Probe;
import org.pgregent.core.model.PostgresView.Process;
import org.pgregent.core.model.PostgresView.Slot;
import org.pgregent.core.model.SlotPlan;
import org.pgregent.core.model.TaskKind;
import org.pgregent.core.model.TaskView;

/** The rules that apply the dynamic configuration, manage replication slots, and report an idle HA cycle. */
final class Housekeeping {

    private Housekeeping() {}

    static Optional<Decision> applyConfiguration(Situation s) {
        boolean applied = s.postgres()
                .configuration()
                .map(c ->
                        c.equals(s.settings().postgresIn(s.cluster(), s.node()).fingerprint()))
                .orElse(false);
        // A standby's configuration lacks the synchronous_standby_names that was set for the promotion.
        boolean beingPromoted = s.node().promotionRequested() && s.postgres().standbySignal();
        boolean isUnavailable = s.postgres().role().isEmpty() && !s.postgres().rejectsAgent();
        return applied || beingPromoted || isUnavailable || s.cluster().config().isEmpty()
                ? Optional.empty()
                : s.attemptOrSkip(new Action.ApplyConfiguration(), "the dynamic configuration changed: applying it");
    }

    /**
     * Copies logical slots in two steps. They are first read from the primary while this standby keeps running, so that
     * a failure costs no restart. PostgreSQL then loads them at a restart.
     */
    static Optional<Decision> copySlots(Situation s) {
        // PostgreSQL neither advances nor drops a synchronized slot once the upstream is a standby, so it would retain
        // WAL forever.
        boolean cascades = s.inStandbyCluster()
                || !s.cluster().cascadeAbove(s.me(), s.node().tags()).isEmpty();
        List<String> frozen = s.postgres().slots().stream()
                .filter(slot -> cascades && s.postgres().isReplica() && slot.isSynced() && !slot.temporary())
                .map(Slot::name)
                .toList();
        List<String> missing = s.postgres().isStreaming() ? s.memory().slots().missing() : List.of();
        // With a slot on the source, PostgreSQL may synchronize a standby leader's slots again after each removal.
        boolean leadsWithoutSlot = s.iLead()
                && s.settings()
                        .standbyCluster()
                        .filter(source -> source.slotName().isEmpty())
                        .isPresent();
        boolean nothingToFetch = missing.isEmpty() && frozen.isEmpty();
        boolean lacksSource = !s.leaderIsUp() && !leadsWithoutSlot;
        if (nothingToFetch
                || s.postgres().probe() != Probe.ANSWERED
                || lacksSource
                || s.dueRequest().isPresent()
                || s.backingOff(TaskKind.FETCH_SLOTS)) {
            return Optional.empty();
        }
        boolean fetched = s.isRecent(
                s.node()
                        .task()
                        .filter(task -> task.kind() == TaskKind.FETCH_SLOTS && task.phase() == TaskView.Phase.DONE)
                        .flatMap(TaskView::endedNanos),
                s.settings().ttl());
        String what = frozen.isEmpty()
                ? "Copying logical slots %s from the primary".formatted(missing)
                : "removing the failover slots %s, which PostgreSQL cannot synchronize from a standby"
                        .formatted(frozen);
        return fetched
                ? Restarts.beginUnrequested(s)
                : s.cluster()
                        .leaderMember()
                        .flatMap(MemberView::asUpstream)
                        .flatMap(leader -> s.start(
                                new Action.FetchSlots(leader, frozen.isEmpty() ? missing : frozen),
                                what + s.lastFailure(TaskKind.FETCH_SLOTS)));
    }

    static Optional<Decision> syncSlots(Situation s) {
        if (s.postgres().probe() != Probe.ANSWERED || s.cluster().config().isEmpty()) {
            return Optional.empty();
        }
        SlotPlan plan = SlotPlanner.plan(s);
        return plan.isEmpty() ? Optional.empty() : s.thenSleep(new Action.SyncSlots(plan), describe(s), s.memory());
    }

    static Optional<Decision> cannotQuery(Situation s) {
        return s.postgres().process() == Process.RUNNING && s.postgres().probe() != Probe.ANSWERED
                ? s.waitBecause("PostgreSQL is running, but the agent cannot query it"
                        + s.postgres().error().map(why -> ": " + why).orElse(""))
                : Optional.empty();
    }

    /** The reason is Patroni's log line, even if the standby does not stream. A warning then says so. */
    static Optional<Decision> noAction(Situation s) {
        return s.waitBecause(describe(s)).map(decision -> Following.remedy(s)
                .map(remedy -> decision.withRemedy(remedy).withWarning(remedy))
                .orElseGet(() -> decision.idleUntil(idleUntil(s))));
    }

    /**
     * A streaming standby that waits for nothing needs to renew its lease only once per retry_timeout, by which any DCS
     * request may be late. The stop margin is a second limit, so that in an outage of the DCS the standby's lease does
     * not expire before the primary has to stop.
     */
    private static Optional<Long> idleUntil(Situation s) {
        boolean idle = s.anotherLeads()
                && s.postgres().isStreaming()
                && s.lease().error().isEmpty()
                && s.cluster().drain().isEmpty()
                && s.memory().restart().planned().isEmpty()
                && !s.memory().standby().isUnfit();
        long period = Math.min(
                s.settings().retryTimeout().toNanos(), s.times().stopMargin().toNanos());
        return s.lease().renewedNanos().filter(any -> idle).map(renewed -> renewed + period);
    }

    static String describe(Situation s) {
        String me = s.me().value();
        String leader = s.inStandbyCluster() ? "standby leader" : "leader";
        if (s.iLead()) {
            return "no action. I am (%s), the %s with the lock".formatted(me, leader);
        }
        if (s.postgres().isPrimary()) {
            return s.paused() ? "continue to run as primary without lock" : "running as primary without the lock";
        }
        if (s.inStandbyCluster() && s.anotherLeads() && s.leaderMember().isEmpty()) {
            return "continue following the old known standby leader";
        }
        if (s.postgres().isReplica() && s.anotherLeads()) {
            return Following.describeDuplicateTimeline(s)
                    .orElseGet(() -> "no action. I am (%s), a secondary, and following a %s (%s)"
                            .formatted(
                                    me,
                                    leader,
                                    s.cluster().leader().orElseThrow().name()));
        }
        return "no action. I am (%s)".formatted(me);
    }
}
