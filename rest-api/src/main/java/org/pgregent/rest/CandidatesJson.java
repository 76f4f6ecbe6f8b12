package org.pgregent.rest;

import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.pgregent.core.agent.StatusBoard.Cycle;
import org.pgregent.core.model.LogicalSlots;
import org.pgregent.core.model.MemberView;
import org.pgregent.core.model.PostgresView;
import org.pgregent.core.race.Candidate;
import org.pgregent.core.race.Eligibility;

/** Reports for each member whether it could become the leader as of the last HA cycle, and why. */
final class CandidatesJson {

    private CandidatesJson() {}

    static List<Map<String, Object>> of(Cycle cycle, PostgresView postgres) {
        LogicalSlots slots = LogicalSlots.of(cycle.cluster(), cycle.settings()).withThoseOf(postgres);
        return cycle.cluster().members().stream()
                .map(member -> {
                    Optional<String> reason = ineligibilityReason(member, cycle);
                    Map<String, Object> json = new LinkedHashMap<>();
                    json.put("name", member.name().value());
                    json.put("eligible", reason.isEmpty());
                    json.put("because", reason.orElseGet(() -> eligibilityReason(member, cycle)));
                    if (!slots.names().isEmpty() && !cycle.cluster().isLeader(member.name())) {
                        json.put("slots_ready", slots.notReadyOn(member).isEmpty());
                        json.put("slots", describeSlots(member, slots.notReadyOn(member), cycle));
                    }
                    return json;
                })
                .toList();
    }

    private static String describeSlots(MemberView member, List<String> notReady, Cycle cycle) {
        if (notReady.isEmpty()) {
            return "its logical slots are ready";
        }
        String cause = !member.runsPgregent()
                ? ", as far as is known: Patroni does not report on them"
                : !LogicalSlots.areKeptBy(cycle.cluster(), member.name(), member.tags())
                        ? ", because of the tag nofailover or nostream"
                        : member.tags().replicateFrom().isPresent()
                                ? "; PostgreSQL synchronizes no failover slots to a cascading standby"
                                : "";
        return "its logical slots " + notReady + " are not ready" + cause;
    }

    private static Optional<String> ineligibilityReason(MemberView member, Cycle cycle) {
        boolean leads = cycle.cluster()
                .leader()
                .map(leader -> leader.name().equals(member.name()))
                .orElse(false);
        if (leads) {
            return Optional.of("it is the leader");
        }
        if (!member.isRunning()) {
            return Optional.of("its PostgreSQL is " + member.state());
        }
        if (cycle.failsafeBars(member.name())) {
            return Optional.of("it is not listed in the /failsafe key");
        }
        return Eligibility.objection(Candidate.of(member), cycle.cluster(), cycle.settings())
                .map(objection -> "it is " + objection.memberPhrase())
                .or(() -> unavailabilityReason(member, cycle));
    }

    /** Returns why the member was unavailable when it was last queried. Applies only while there is no leader. */
    private static Optional<String> unavailabilityReason(MemberView member, Cycle cycle) {
        return cycle.node().peers().answers().stream()
                .filter(answer ->
                        cycle.cluster().leader().isEmpty() && answer.name().equals(member.name()))
                .findFirst()
                .flatMap(answer -> Eligibility.checkAvailability(Candidate.of(answer)))
                .map(objection -> "it is " + objection.memberPhrase());
    }

    private static String eligibilityReason(MemberView member, Cycle cycle) {
        long lag = Eligibility.lag(Candidate.of(member), cycle.cluster());
        String reason = lag == 0
                ? "it has all WAL up to the leader's last published position"
                : "it is only " + lag + " bytes behind";
        // Mention any eligible member with a higher failover_priority, because it wins at an equal WAL position.
        return cycle.cluster().members().stream()
                .filter(other -> other.tags().failoverPriority() > member.tags().failoverPriority()
                        && ineligibilityReason(other, cycle).isEmpty())
                .findFirst()
                .map(other -> reason + ", but " + other.name() + " has a higher failover_priority")
                .orElse(reason);
    }
}
