package org.pgregent.admin.model;

import com.fasterxml.jackson.annotation.JsonEnumDefaultValue;
import com.fasterxml.jackson.annotation.JsonProperty;
import java.util.List;
import java.util.Map;
import java.util.Optional;

/**
 * Whether the cluster accepts writes, and what is wrong with it.
 *
 * @param forecast what the cluster will do next, or what it would do if the primary failed
 * @param status the severity of the first problem, for a monitoring system
 * @param problems the problems found, with causes listed before their effects
 * @param dcsServing how many of the DCS's servers work
 */
public record HealthReport(
        State state,
        String summary,
        String forecast,
        Status status,
        List<HealthProblem> problems,
        Map<String, NodeHealth> nodes,
        int dcsServers,
        int dcsServing,
        Optional<String> reportedBy) {
    public enum State {
        @JsonProperty("OK")
        OK,
        @JsonProperty("DEGRADED")
        DEGRADED,
        /** No node can commit transactions. */
        @JsonProperty("DOWN")
        DOWN,
        @JsonProperty("UNKNOWN")
        @JsonEnumDefaultValue
        UNKNOWN
    }

    public enum Status {
        OK,
        @JsonEnumDefaultValue
        WARNING,
        CRITICAL
    }

    /**
     * One member's part of the report.
     *
     * @param answers whether its agent answers
     * @param postgres what its server does, such as "commits", "standby" or "stopped"
     * @param diskFree the free disk space in bytes
     * @param poolerPort the port of its pooler, if the pooler accepts clients
     * @param extensions the extensions that its databases have, with the version of their files on this node
     */
    public record NodeHealth(
            boolean answers,
            String postgres,
            Optional<String> version,
            Optional<Long> diskFree,
            Optional<Long> poolerPort,
            Optional<String> backup,
            Map<String, String> extensions) {}

    /** Returns the report for a single critical problem that prevents all other checks. */
    public static HealthReport of(State state, HealthProblem problem, String forecast, Optional<String> reportedBy) {
        String summary = problem.problem() + ". " + problem.remedy();
        return new HealthReport(
                state, summary, forecast, Status.CRITICAL, List.of(problem), Map.of(), 0, 0, reportedBy);
    }

    public String headline() {
        return state + ": " + summary + ".";
    }
}
