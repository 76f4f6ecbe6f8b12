package org.pgregent.launcher.rest;

import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.pgregent.core.agent.StatusBoard.Pass;
import org.pgregent.core.model.MemberView;
import org.pgregent.core.race.Candidate;
import org.pgregent.core.race.Eligibility;

/** Which member could lead next, and why another one could not: by the reasons of the race, and by what the last pass saw. */
final class Candidates {

    private Candidates() {}

    static List<Map<String, Object>> of(Pass pass) {
        return pass.cluster().members().stream()
                .map(member -> {
                    Optional<String> reason = hindrance(member, pass);
                    Map<String, Object> json = new LinkedHashMap<>();
                    json.put("name", member.name().value());
                    json.put("eligible", reason.isEmpty());
                    json.put("because", reason.orElseGet(() -> merit(member, pass)));
                    return json;
                })
                .toList();
    }

    private static Optional<String> hindrance(MemberView member, Pass pass) {
        boolean leads = pass.cluster()
                .leader()
                .map(leader -> leader.name().equals(member.name()))
                .orElse(false);
        if (leads) {
            return Optional.of("it leads");
        }
        if (!member.isRunning()) {
            return Optional.of("its PostgreSQL is " + member.state());
        }
        if (pass.failsafeBars(member.name())) {
            return Optional.of("it is not in the failsafe key");
        }
        return lacksTheMode(member, pass)
                .or(() -> Eligibility.objection(Candidate.of(member), pass.cluster(), pass.settings())
                        .map(objection -> "it is " + objection.ofMember()))
                .or(() -> silence(member, pass));
    }

    private static Optional<String> lacksTheMode(MemberView member, Pass pass) {
        String modes = String.join(", ", pass.settings().unsupported());
        return modes.isEmpty() || !member.isOfThisProgram()
                ? Optional.empty()
                : Optional.of(modes + " in the dynamic configuration cannot be honoured by its version");
    }

    /** Only a member that was asked lately can have failed to answer. */
    private static Optional<String> silence(MemberView member, Pass pass) {
        return pass.node().peers().answers().stream()
                .filter(answer ->
                        pass.cluster().leader().isEmpty() && answer.name().equals(member.name()))
                .findFirst()
                .flatMap(answer -> Eligibility.unavailable(Candidate.of(answer)))
                .map(objection -> "it is " + objection.ofMember());
    }

    private static String merit(MemberView member, Pass pass) {
        long lag = Eligibility.lag(Candidate.of(member), pass.cluster());
        String merit = lag == 0
                ? "it has all WAL up to the leader's last published position"
                : "it is only " + lag + " bytes behind";
        // Of nodes with the same WAL the one with the highest priority leads.
        return pass.cluster().members().stream()
                .filter(other -> other.tags().failoverPriority() > member.tags().failoverPriority()
                        && hindrance(other, pass).isEmpty())
                .findFirst()
                .map(other -> merit + ", but " + other.name() + " goes first by its failover_priority")
                .orElse(merit);
    }
}
