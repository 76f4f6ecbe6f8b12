package org.pgregent.launcher.rest.health;

import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;

/**
 * The result of one node's own checks.
 *
 * @param postgres the version of the running PostgreSQL server, such as 17.4
 * @param mayLead whether PostgreSQL runs and a guard could stop it
 * @param lastDcsMajority whether the DCS would lose its majority without the server that is embedded in this agent
 */
record NodeReport(List<Finding> findings, Optional<String> postgres, boolean mayLead, boolean lastDcsMajority) {

    /** The report of a member that does not answer. */
    static NodeReport failed(String problem, String remedy) {
        return new NodeReport(
                List.of(Finding.warning(Finding.Check.AGENT, problem, remedy)), Optional.empty(), false, false);
    }

    Map<String, Object> toJson() {
        Map<String, Object> json = new LinkedHashMap<>();
        json.put("problems", findings.stream().map(Finding::toJson).toList());
        postgres.ifPresent(version -> json.put("postgres", version));
        json.put("may_lead", mayLead);
        json.put("last_dcs_majority", lastDcsMajority);
        return json;
    }

    static Optional<NodeReport> fromJson(Map<String, Object> json) {
        return json.get("problems") instanceof List<?> problems
                ? Optional.of(new NodeReport(
                        problems.stream()
                                .filter(Map.class::isInstance)
                                .map(problem -> Finding.fromJson((Map<?, ?>) problem))
                                .toList(),
                        Optional.ofNullable(json.get("postgres")).map(Object::toString),
                        Boolean.TRUE.equals(json.get("may_lead")),
                        Boolean.TRUE.equals(json.get("last_dcs_majority"))))
                : Optional.empty();
    }
}
