package org.pgregent.rest.health;

import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * The result of one node's own checks.
 *
 * @param postgres the version of the running PostgreSQL server, such as 17.4
 * @param facts those that affect a failover
 * @param lagging the standbys of this node that exceed maximum_lag_on_failover
 */
record NodeReport(List<Finding> findings, Optional<String> postgres, Set<Fact> facts, List<String> lagging) {

    private static final int FINDINGS_MAX = 100;

    enum Fact {
        /** PostgreSQL is not running, no guard could stop it, or the agent does not answer. */
        CANNOT_LEAD,
        /** The DCS would lose its majority without the server that is embedded in this agent. */
        HOLDS_DCS_MAJORITY,
        /** Some or all commits do not wait until a standby has flushed them. */
        LOWERS_SYNCHRONOUS_COMMIT
    }

    /** Returns the report of a member that could not be checked. */
    static NodeReport failed(String problem, String remedy, Fact... facts) {
        return new NodeReport(
                List.of(Finding.warning(Finding.Check.AGENT, problem, remedy)),
                Optional.empty(),
                Set.of(facts),
                List.of());
    }

    Map<String, Object> toJson() {
        Map<String, Object> json = new LinkedHashMap<>();
        json.put("problems", findings.stream().map(Finding::toJson).toList());
        postgres.ifPresent(version -> json.put("postgres", version));
        json.put("facts", facts.stream().map(Fact::name).toList());
        json.put("lagging", lagging);
        return json;
    }

    static Optional<NodeReport> fromJson(Map<String, Object> json) {
        return json.get("problems") instanceof List<?> problems
                ? Optional.of(new NodeReport(
                        problems.stream()
                                .filter(Map.class::isInstance)
                                .limit(FINDINGS_MAX)
                                .map(problem -> Finding.fromJson((Map<?, ?>) problem))
                                .toList(),
                        Optional.ofNullable(json.get("postgres")).map(Object::toString),
                        Stream.of(Fact.values())
                                .filter(fact -> texts(json.get("facts")).contains(fact.name()))
                                .collect(Collectors.toSet()),
                        texts(json.get("lagging"))))
                : Optional.empty();
    }

    private static List<String> texts(Object json) {
        return json instanceof List<?> list ? list.stream().map(String::valueOf).toList() : List.of();
    }
}
