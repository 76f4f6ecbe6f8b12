package org.pgregent.operations.health;

import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.pgregent.admin.model.HealthCode;
import org.pgregent.core.model.DynamicConfig;
import org.pgregent.pg.observe.CommitProbe;
import org.pgregent.pg.observe.Dependencies;

/**
 * The result of one node's own checks.
 *
 * @param postgres the version of the running PostgreSQL server, such as 17.4
 * @param facts the conditions on this node that affect a failover
 * @param lagging the standbys of this node that exceed maximum_lag_on_failover
 * @param details further values by the names of this class's constants; any of them may be missing
 */
record NodeReport(
        List<Finding> findings,
        Optional<String> postgres,
        Set<Fact> facts,
        List<String> lagging,
        Map<String, Object> details) {

    static final String COMMITS = "commits";
    static final String WITHOUT_COMMIT = "seconds_without_commit";
    static final String DECISION = "decision";
    static final String START_FAILURE = "start_failure";
    static final String TIME = "time";
    static final String CLOCK_OFFSET = "clock_offset";
    static final String ALTERED = "altered";
    static final String DISK_FREE = "disk_free";
    static final String POOLER_PORT = "pooler_port";
    static final String FORMER_DATA = "former_data";
    static final String BACKUP = "backup";
    static final String ARCHITECTURE = "architecture";
    static final String COLLATIONS = "collations";
    static final String EXTENSIONS = "extensions";

    private static final int FINDINGS_MAX = 100;

    enum Fact {
        /** PostgreSQL is not running, or the node has no guard that could stop it when the lease expires. */
        CANNOT_LEAD,
        /** The other nodes and the DCS reject new connections from and to this node. */
        CERTIFICATE_EXPIRED,
        /** The volume of the data directory is full, so no table can grow. */
        DISK_FULL,
        HAS_WEBHOOK,
        LACKS_WEBHOOK,
        /** This agent contains a DCS server. */
        HOSTS_DCS_SERVER,
        /** Some or all commits do not wait until a standby has flushed them. */
        LOWERS_SYNCHRONOUS_COMMIT
    }

    /** Returns the report of a member that could not be checked. */
    static NodeReport failed(String problem, String remedy) {
        return new NodeReport(
                List.of(Finding.warning(HealthCode.AGENT_CANNOT_REPORT, problem, remedy)),
                Optional.empty(),
                Set.of(),
                List.of(),
                Map.of());
    }

    NodeReport with(Map<String, Object> more) {
        Map<String, Object> all = new TreeMap<>(details);
        all.putAll(more);
        return new NodeReport(findings, postgres, facts, lagging, all);
    }

    NodeReport withPlatform(Dependencies found) {
        return with(Map.of(
                ARCHITECTURE,
                System.getProperty("os.arch", ""),
                COLLATIONS,
                found.collations(),
                EXTENSIONS,
                found.extensions()));
    }

    /** Returns the versions of {@link #COLLATIONS} or {@link #EXTENSIONS} by name. */
    Map<String, String> versions(String detail) {
        Map<String, String> versions = new TreeMap<>();
        new DynamicConfig(details)
                .section(detail)
                .forEach((name, version) -> versions.put(name, String.valueOf(version)));
        return versions;
    }

    NodeReport withFindings(List<Finding> more) {
        return new NodeReport(
                Stream.concat(findings.stream(), more.stream()).toList(), postgres, facts, lagging, details);
    }

    Optional<String> text(String detail) {
        return Optional.ofNullable(details.get(detail)).map(Object::toString);
    }

    Optional<Long> number(String detail) {
        return details.get(detail) instanceof Number number ? Optional.of(number.longValue()) : Optional.empty();
    }

    Optional<CommitProbe.State> commits() {
        return Stream.of(CommitProbe.State.values())
                .filter(state -> state.name().equals(details.get(COMMITS)))
                .findFirst();
    }

    Map<String, Object> toJson() {
        Map<String, Object> json = new LinkedHashMap<>();
        json.put("problems", findings.stream().map(Finding::toJson).toList());
        postgres.ifPresent(version -> json.put("postgres", version));
        json.put("facts", facts.stream().map(Fact::name).toList());
        json.put("lagging", lagging);
        json.put("details", details);
        return json;
    }

    static Optional<NodeReport> fromJson(Map<String, Object> json) {
        if (!(json.get("problems") instanceof List<?> problems)) {
            return Optional.empty();
        }
        return Optional.of(new NodeReport(
                problems.stream()
                        .filter(Map.class::isInstance)
                        .limit(FINDINGS_MAX)
                        .map(problem -> Finding.fromJson((Map<?, ?>) problem))
                        .toList(),
                Optional.ofNullable(json.get("postgres")).map(Object::toString),
                Stream.of(Fact.values())
                        .filter(fact -> texts(json.get("facts")).contains(fact.name()))
                        .collect(Collectors.toSet()),
                texts(json.get("lagging")),
                new DynamicConfig(json).section("details")));
    }

    private static List<String> texts(Object json) {
        return json instanceof List<?> list ? list.stream().map(String::valueOf).toList() : List.of();
    }
}
