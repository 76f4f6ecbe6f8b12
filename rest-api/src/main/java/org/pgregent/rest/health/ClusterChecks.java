package org.pgregent.rest.health;

import static org.pgregent.rest.health.Finding.warning;

import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import java.util.function.Function;
import java.util.stream.Collectors;
import org.pgregent.core.agent.StatusBoard.Cycle;
import org.pgregent.core.model.ClusterView;
import org.pgregent.core.model.MemberView;
import org.pgregent.core.model.NodeName;
import org.pgregent.core.model.Settings;
import org.pgregent.core.model.StandbyCluster;
import org.pgregent.core.race.Candidate;
import org.pgregent.core.race.Eligibility;
import org.pgregent.core.race.Objection;
import org.pgregent.rest.health.Finding.Check;
import org.pgregent.rest.health.NodeReport.Fact;
import org.pgregent.rest.status.FailsafeStatus;

/** The checks of the cluster as a whole. They use only the last HA cycle and the reports of the members, and do no I/O. */
final class ClusterChecks {

    /** The consequence of a failure of the leader's machine, and the finding if an operator would then be needed. */
    private record Outlook(String sentence, Optional<Finding> finding) {
        Outlook(String sentence) {
            this(sentence, Optional.empty());
        }
    }

    private final Cycle cycle;
    private final ClusterView cluster;
    private final Settings settings;
    private final Map<NodeName, NodeReport> reports;

    /** @param reports the members that were asked. One that runs Patroni has no report, and is judged by its member key. */
    ClusterChecks(Cycle cycle, Map<NodeName, NodeReport> reports) {
        this.cycle = cycle;
        this.cluster = cycle.cluster();
        this.settings = cycle.settings();
        this.reports = reports;
    }

    String outlook() {
        return assess().sentence();
    }

    List<Finding> findings() {
        List<Finding> findings = new ArrayList<>();
        if (!cluster.reachable()) {
            // The member keys are out of date, so nothing is concluded from them.
            return List.of(new Finding(
                    Check.DCS,
                    !isInFailsafeMode(),
                    "%s cannot reach the DCS: %s"
                            .formatted(cycle.node().name(), cluster.error().orElse("no answer")),
                    "Start the DCS servers, and check the network"));
        }
        if (settings.paused()) {
            boolean unattended = cluster.members().stream().anyMatch(MemberView::followsOutside)
                    || cluster.leaderMember()
                                    .flatMap(this::report)
                                    .filter(report -> report.facts().contains(Fact.CANNOT_LEAD))
                                    .isPresent()
                            && cluster.members().stream().anyMatch(ClusterChecks::streams);
            findings.add(
                    unattended
                            ? warning(
                                    Check.PAUSE,
                                    "The cluster is paused, and the primary runs without an agent",
                                    "Start its agent before 'regentctl resume', or there will be two primaries")
                            : warning(
                                    Check.PAUSE,
                                    "The cluster is paused",
                                    "Run 'regentctl resume' after the maintenance"));
        }
        if (cluster.leader().isEmpty()) {
            findings.add(new Finding(
                    Check.LEADER,
                    true,
                    "The cluster has no leader",
                    "Run 'regentctl explain -m MEMBER' to see why a member is not elected"));
        }
        cluster.absentMembers()
                .forEach(
                        name -> findings.add(
                                warning(
                                        Check.ABSENT_MEMBER,
                                        name
                                                + " is absent: its machine or its agent is down, or it cannot reach the DCS",
                                        "Start its agent, and read its log. If it is gone for good, run 'regentctl remove-node', or wait for member_slots_ttl")));
        cluster.members().forEach(member -> replication(member).ifPresent(findings::add));
        if (settings.sync().isOn()
                && cluster.leader().isPresent()
                && !cluster.isStandbyCluster()
                && voters().stream().noneMatch(ClusterChecks::streams)) {
            findings.add(new Finding(
                    Check.SYNCHRONOUS_STANDBY,
                    settings.sync().strict(),
                    "There is no synchronous standby, so commits "
                            + (settings.sync().strict() ? "wait" : "exist only on the primary"),
                    "Bring back a standby that has neither the tag nosync nor nofailover"));
        }
        assess().finding().ifPresent(findings::add);
        List<String> pending = cluster.members().stream()
                .filter(member -> Boolean.TRUE.equals(member.fields().get("pending_restart")))
                .map(member -> member.name().value())
                .toList();
        if (!pending.isEmpty()) {
            findings.add(warning(
                    Check.PENDING_RESTART,
                    "Changed parameters wait for a restart of " + String.join(", ", pending),
                    "Run 'regentctl restart CLUSTER --rolling --pending'"));
        }
        versions(
                        "agent",
                        member -> Optional.of(
                                member.runsPgregent()
                                        ? "pgregent " + member.fields().get("regent_version")
                                        : "Patroni " + member.fields().get("version")),
                        "Finish the upgrade, and restart the old agents")
                .ifPresent(findings::add);
        versions(
                        "PostgreSQL",
                        member -> report(member).flatMap(NodeReport::postgres),
                        "Install the same version everywhere, then run 'regentctl restart CLUSTER --rolling'")
                .ifPresent(findings::add);
        return findings;
    }

    private Optional<NodeReport> report(MemberView member) {
        return Optional.ofNullable(reports.get(member.name()));
    }

    private boolean isInFailsafeMode() {
        return FailsafeStatus.of(cycle, cycle.atNanos()).active();
    }

    /** Returns the synchronous standbys that are still members. */
    private List<MemberView> voters() {
        return cluster.members().stream()
                .filter(member -> cluster.bindingSync(settings)
                        .filter(sync -> sync.isVoter(member.name()))
                        .isPresent())
                .toList();
    }

    private Optional<Finding> replication(MemberView member) {
        boolean leads = cluster.isLeader(member.name());
        String remedy = "Run 'regentctl explain -m %s', and read PostgreSQL's log there".formatted(member.name());
        if (member.fields().containsKey(MemberView.KEEPS_COMMITS)) {
            return Optional.of(new Finding(
                    Check.KEPT_COMMITS,
                    true,
                    "%s has commits that the %s lacks, so it keeps its data and stays stopped"
                            .formatted(member.name(), cluster.isStandbyCluster() ? "source" : "primary"),
                    "To continue with its commits, run '%s'. To discard them, run 'regentctl reinit CLUSTER %s'"
                            .formatted(
                                    cluster.isStandbyCluster()
                                            ? "regentctl promote-cluster"
                                            : "regentctl failover --candidate " + member.name() + " --accept-data-loss",
                                    member.name())));
        }
        if (!member.isRunning()) {
            return Optional.of(new Finding(
                    leads ? Check.LEADER : Check.REPLICATION,
                    leads,
                    "The state of PostgreSQL on %s is '%s'".formatted(member.name(), member.state()),
                    remedy));
        }
        boolean hasUpstream = leads
                ? settings.standbyCluster().flatMap(StandbyCluster::source).isPresent()
                : cluster.leader().isPresent();
        return hasUpstream && !member.tags().noStream() && !streams(member)
                ? Optional.of(warning(
                        Check.REPLICATION,
                        member.name() + " does not stream WAL",
                        remedy + ". If it lacks WAL that no server has any more, run 'regentctl reinit'"))
                : Optional.empty();
    }

    private Optional<Finding> versions(String program, Function<MemberView, Optional<String>> version, String remedy) {
        Map<String, List<NodeName>> members = new TreeMap<>();
        cluster.members().forEach(member -> version.apply(member)
                .ifPresent(found ->
                        members.computeIfAbsent(found, any -> new ArrayList<>()).add(member.name())));
        return members.size() < 2
                ? Optional.empty()
                : Optional.of(warning(
                        Check.VERSIONS,
                        "The %s versions differ: %s"
                                .formatted(
                                        program,
                                        members.entrySet().stream()
                                                .map(entry -> entry.getKey() + " on " + entry.getValue())
                                                .collect(Collectors.joining(", "))),
                        remedy));
    }

    private Outlook assess() {
        String failure = "If the " + (cluster.isStandbyCluster() ? "standby leader" : "primary") + " fails now, ";
        String nobody = failure + "no standby takes over, because ";
        if (!cluster.reachable()) {
            return new Outlook(failure + "a standby takes over only if it can reach the DCS, which "
                    + cycle.node().name() + " cannot"
                    + (isInFailsafeMode() ? "; failsafe mode keeps the primary running" : ""));
        } else if (cluster.leader().isEmpty()) {
            return new Outlook("The cluster has no leader");
        } else if (settings.paused()) {
            return new Outlook(nobody + "the cluster is paused");
        }
        List<MemberView> candidates =
                cluster.members().stream().filter(this::isCandidate).toList();
        // An election in quorum mode needs the answers of enough standbys in the /sync key.
        int needed = cluster.bindingSync(settings)
                .filter(sync -> !cluster.isStandbyCluster())
                .map(sync -> sync.quorum() + 1)
                .orElse(0);
        if (candidates.isEmpty() || voters().stream().filter(this::answers).count() < needed) {
            return new Outlook(
                    nobody + (candidates.isEmpty() ? "none is eligible" : "too few synchronous standbys are running"),
                    Optional.of(warning(
                            Check.FAILOVER,
                            "No standby could take over",
                            "Add or repair a standby. 'regentctl explain' shows why each member is not eligible")));
        }
        if (leaderHas(Fact.HOLDS_DCS_MAJORITY)) {
            return new Outlook(
                    nobody + "the DCS would lose its majority with that machine",
                    Optional.of(warning(
                            Check.FAILOVER,
                            "The DCS has no majority without the leader's machine",
                            "Run at least three DCS servers; a witness can be the third")));
        }
        return new Outlook("%s%s takes over after about %d s%s"
                .formatted(
                        failure,
                        candidates.stream().map(member -> member.name().value()).collect(Collectors.joining(" or ")),
                        settings.ttl().toSeconds(),
                        cluster.isStandbyCluster() ? "" : " and " + loss(needed > 0)));
    }

    private String loss(boolean synchronous) {
        if (!synchronous) {
            return "the latest commits may be lost, because replication is asynchronous";
        }
        return leaderHas(Fact.LOWERS_SYNCHRONOUS_COMMIT)
                ? "commits may be lost where synchronous_commit is lowered"
                : "no commit is lost";
    }

    private boolean leaderHas(Fact fact) {
        return cluster.leaderMember()
                .flatMap(this::report)
                .filter(report -> report.facts().contains(fact))
                .isPresent();
    }

    private static boolean streams(MemberView member) {
        return member.isRunning() && member.replicationState().equals(Optional.of("streaming"));
    }

    private boolean answers(MemberView member) {
        return member.isRunning()
                && report(member)
                        .filter(report -> report.facts().contains(Fact.CANNOT_LEAD))
                        .isEmpty();
    }

    /** The member key of a streaming standby is older than the leader's position, so only its upstream knows its lag. */
    private boolean isCandidate(MemberView member) {
        boolean lags = reports.values().stream()
                .anyMatch(report -> report.lagging().contains(member.name().value()));
        return !cluster.isLeader(member.name())
                && answers(member)
                && !cycle.failsafeBars(member.name())
                && Eligibility.objection(Candidate.of(member), cluster, settings)
                        .filter(objection -> objection.clause() != Objection.Clause.LAGGING || !streams(member) || lags)
                        .isEmpty()
                && (cluster.isStandbyCluster() || cluster.bindingSync(settings).isEmpty() || voters().contains(member));
    }
}
