package org.pgregent.operations.health;

import static org.pgregent.operations.health.Finding.warning;

import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.EnumSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.function.Function;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.pgregent.admin.model.HealthProblem;
import org.pgregent.core.model.ClusterView;
import org.pgregent.core.model.CrossSite;
import org.pgregent.core.model.MemberView;
import org.pgregent.core.model.NodeName;
import org.pgregent.core.model.StandbyCluster;
import org.pgregent.core.model.SyncSettings;
import org.pgregent.operations.health.Finding.Check;
import org.pgregent.pg.observe.CommitProbe.State;

/** Turns a {@link Survey} into findings, one for each cause. It does no I/O. */
final class ClusterChecks {

    private static final Duration CLOCK_OFFSET_MAX = Duration.ofSeconds(5);

    /** While no node commits, these findings are mere effects. */
    private static final Set<Check> EFFECTS_OF_AN_OUTAGE = EnumSet.of(
            Check.AGENT, Check.REPLICATION, Check.LAG, Check.POOLER, Check.LOGIN, Check.WRAPAROUND, Check.BACKUP);

    private final Survey survey;
    private final ClusterView cluster;

    ClusterChecks(Survey survey) {
        this.survey = survey;
        this.cluster = survey.cluster();
    }

    /** Returns the findings, the most important first. */
    List<Finding> findings(Instant now) {
        boolean down = survey.serving().isEmpty();
        List<Finding> findings = new ArrayList<>(keptCommits());
        if (!down) {
            findings.addAll(new GenerationChecks(survey).findings());
            findings.addAll(survey.hasDcs() ? members() : List.of(dcs(survey, false)));
        }
        Set<String> explained = findings.stream()
                .map(Finding::about)
                .filter(name -> !name.isEmpty())
                .map(name -> NodeName.describing(name).slotName())
                .collect(Collectors.toSet());
        survey.reports().values().stream()
                .flatMap(report -> report.findings().stream())
                .filter(finding -> finding.about().isEmpty()
                        || !explained.contains(
                                NodeName.describing(finding.about()).slotName()))
                .filter(finding -> !down || !EFFECTS_OF_AN_OUTAGE.contains(finding.check()))
                .forEach(findings::add);
        if (!down
                && findings.stream()
                        .allMatch(finding -> finding.severity() == HealthProblem.Severity.NOTICE
                                || finding.check().compareTo(Check.FAILOVER) > 0)) {
            withoutSynchronousStandby().or(Forecast.of(survey)::finding).ifPresent(findings::add);
        }
        if (survey.serving().size() > 1) {
            findings.add(new Finding(
                    Check.LEADER,
                    true,
                    Finding.list(survey.serving(), "and") + " each accept writes",
                    "Stop the agent and PostgreSQL on the one that 'regentctl list' does not show"
                            + " as the leader, and copy its data directory: its agent would discard its commits"));
        }
        findings.addAll(CertificateChecks.witnesses(survey.dcs(), cluster, now));
        findings.addAll(clocks());
        Stream.of(
                        pendingRestart(),
                        alterSystem(),
                        crossSite(),
                        versions(
                                "agent",
                                member -> Optional.of(
                                        member.runsPgregent()
                                                ? "pgregent " + member.fields().get("regent_version")
                                                : "Patroni " + member.fields().get("version")),
                                "Finish the upgrade, and restart the old agents"),
                        versions(
                                "PostgreSQL",
                                member -> Optional.ofNullable(survey.reports().get(member.name()))
                                        .flatMap(NodeReport::postgres),
                                "Install the same version everywhere, then run 'regentctl restart --rolling'"))
                .flatMap(Optional::stream)
                .forEach(findings::add);
        findings.sort(Comparator.comparing(Finding::severity).thenComparing(Finding::check));
        if (down) {
            findings.add(0, Outage.of(survey).cause());
        }
        // Expired certificates cause most other problems, and defeat their remedies. Only a second primary is worse.
        if (!survey.expired().isEmpty() && survey.serving().size() < 2) {
            findings.add(0, Finding.expiredCertificates(survey.expired()));
        }
        return findings.stream().distinct().toList();
    }

    static Finding dcs(Survey survey, boolean down) {
        boolean failsafe = survey.cycle()
                .filter(last -> FailsafeStatus.of(last, last.atNanos()).active())
                .isPresent();
        boolean ownPrimary = survey.serving().contains(survey.me());
        return new Finding(
                Check.DCS,
                down || !failsafe && (ownPrimary || survey.lacksMajority()),
                survey.me() + " cannot reach the DCS"
                        + (survey.lost().isEmpty() ? "" : ", and " + Survey.doNotAnswer(survey.lost()))
                        + (failsafe && !down ? "; failsafe mode keeps the primary running" : ""),
                "Check the DCS servers and the network; 'regentctl logs " + survey.me() + "' shows the error");
    }

    private List<Finding> members() {
        List<Finding> findings = new ArrayList<>();
        boolean paused = survey.cycle().orElseThrow().settings().paused();
        boolean unattended = cluster.members().stream().anyMatch(MemberView::followsOutside)
                || survey.serving().stream().anyMatch(survey.silent()::contains);
        if (paused) {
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
        Set<String> lost = survey.lost();
        for (String name : lost) {
            State server = survey.servers().getOrDefault(NodeName.describing(name), State.STOPPED);
            if (server == State.STOPPED) {
                findings.add(warning(
                                Check.ABSENT_MEMBER,
                                name + " does not answer",
                                "Start " + name
                                        + (survey.isEmbedded()
                                                ? " or, if it is gone for good, run 'regentctl remove-node " + name
                                                        + "'"
                                                : ""))
                        .about(name));
            } else if (!paused || server != State.COMMITS) {
                findings.add(new Finding(
                                Check.AGENT,
                                server == State.COMMITS,
                                "The agent of " + name + " does not answer, although its PostgreSQL does",
                                "Start that agent, or let " + survey.me() + " reach its port")
                        .about(name));
            }
        }
        List<String> cutOff = survey.reports().keySet().stream()
                .filter(name -> cluster.member(name).isEmpty())
                .map(NodeName::value)
                .toList();
        cutOff.forEach(name -> findings.add(warning(
                        Check.ABSENT_MEMBER,
                        name + " is not registered in the DCS",
                        "Run 'regentctl logs " + name + "'")
                .about(name)));
        survey.idleDcsServersBeside(
                        Stream.concat(lost.stream(), cutOff.stream()).toList())
                .forEach(address -> findings.add(warning(
                        Check.DCS_SERVER,
                        "The DCS server %s is down or has no quorum%s"
                                .formatted(
                                        address,
                                        survey.spareDcsServers() == 0
                                                ? ", and the DCS would not survive another failure"
                                                : ""),
                        survey.isEmbedded()
                                ? "Start the agent or witness on that machine"
                                : "Start it, and check the network")));
        cluster.members().stream()
                .filter(member -> !lost.contains(member.name().value())
                        && !member.fields().containsKey(MemberView.KEEPS_COMMITS))
                .forEach(member -> replication(member).ifPresent(findings::add));
        return findings;
    }

    private Optional<Finding> replication(MemberView member) {
        NodeName name = member.name();
        if (cluster.change().isHeld(name)) {
            return Optional.empty();
        }
        State state = survey.state(name);
        boolean hasUpstream = !cluster.isLeader(name)
                || survey.cycle()
                        .flatMap(last -> last.settings().standbyCluster())
                        .flatMap(StandbyCluster::source)
                        .isPresent();
        Optional<String> problem = state == State.STOPPED || state == State.HANGS
                ? Optional.of(survey.whyStopped(name))
                : Optional.of(name + " does not stream WAL")
                        .filter(any -> state == State.STANDBY
                                && hasUpstream
                                && !member.tags().noStream()
                                && !Survey.streams(member));
        return problem.map(text -> warning(
                        Check.REPLICATION,
                        text,
                        "Run 'regentctl logs " + name + (state == State.STOPPED ? "'" : " --postgres'"))
                .about(name.value()));
    }

    /** Such a node has the only copy of some commits, so the remedy does not offer to discard them. */
    private List<Finding> keptCommits() {
        return cluster.members().stream()
                .filter(member -> member.fields().containsKey(MemberView.KEEPS_COMMITS))
                .map(member -> new Finding(
                                Check.KEPT_COMMITS,
                                true,
                                "%s has commits that the %s lacks, so it keeps its data and stays stopped"
                                        .formatted(member.name(), cluster.isStandbyCluster() ? "source" : "primary"),
                                "Decide which commits count (after-a-restore.md). To continue with its own, run '%s'"
                                        .formatted(
                                                cluster.isStandbyCluster()
                                                        ? "regentctl promote-cluster"
                                                        : "regentctl failover --candidate " + member.name()
                                                                + " --accept-data-loss"))
                        .about(member.name().value()))
                .toList();
    }

    private Optional<Finding> withoutSynchronousStandby() {
        SyncSettings sync = survey.cycle().orElseThrow().settings().sync();
        return Optional.of(new Finding(
                        Check.SYNCHRONOUS_STANDBY,
                        sync.strict(),
                        "There is no synchronous standby, so commits "
                                + (sync.strict() ? "wait" : "exist only on the primary"),
                        "Wait until a standby streams, or add one. It must have neither the tag nosync nor nofailover"))
                .filter(any -> sync.isOn()
                        && !cluster.isStandbyCluster()
                        && cluster.activeSync()
                                .filter(key -> !key.voters().isEmpty())
                                .isEmpty());
    }

    private Optional<Finding> pendingRestart() {
        return Optional.of(cluster.members().stream()
                        .filter(member -> Boolean.TRUE.equals(member.fields().get("pending_restart")))
                        .map(member -> member.name().value())
                        .toList())
                .filter(names -> !names.isEmpty())
                .map(names -> warning(
                        Check.PENDING_RESTART,
                        "Changed parameters wait for a restart of " + String.join(", ", names),
                        "Run 'regentctl restart --rolling --pending'"));
    }

    /** The clock in the middle counts as right, so that all agents name the same node. */
    private List<Finding> clocks() {
        Map<NodeName, Long> offsets = new TreeMap<>();
        survey.reports().forEach((name, report) -> report.number(NodeReport.CLOCK_OFFSET)
                .ifPresent(millis -> offsets.put(name, millis)));
        long median = offsets.values().stream()
                .sorted()
                .skip(offsets.size() / 2)
                .findFirst()
                .orElse(0L);
        return offsets.entrySet().stream()
                .filter(node -> Math.abs(node.getValue() - median) > CLOCK_OFFSET_MAX.toMillis())
                .map(node -> warning(
                        Check.CLOCK,
                        "The clock of %s is %s %s the others"
                                .formatted(
                                        node.getKey(),
                                        Finding.time(Duration.ofMillis(node.getValue() - median)
                                                .abs()),
                                        node.getValue() > median ? "ahead of" : "behind"),
                        "Run 'timedatectl set-ntp true' on every node"))
                .toList();
    }

    /** ALTER SYSTEM is not replicated, but a clone copies it, so only differences matter. */
    private Optional<Finding> alterSystem() {
        Map<NodeName, Map<?, ?>> altered = new TreeMap<>();
        survey.reports().forEach((name, report) -> {
            if (report.details().get(NodeReport.ALTERED) instanceof Map<?, ?> values) {
                altered.put(name, values);
            }
        });
        List<String> differences = altered.entrySet().stream()
                .flatMap(node -> node.getValue().entrySet().stream()
                        .filter(value -> !altered.values().stream()
                                .allMatch(other -> other.entrySet().contains(value)))
                        .filter(value -> survey.state(node.getKey()) != State.READ_ONLY)
                        .map(value -> value.getKey() + " on " + node.getKey()))
                .toList();
        return Optional.of(differences)
                .filter(any -> !any.isEmpty())
                .map(all -> warning(
                        Check.SETTINGS,
                        "A failover would change what ALTER SYSTEM has set: " + String.join(", ", all),
                        "Set it with 'regentctl edit-config -p', and run ALTER SYSTEM RESET there"));
    }

    private Optional<Finding> crossSite() {
        return cluster.config()
                .flatMap(config -> CrossSite.unsupportedIn(config.value()))
                .map(found -> warning(Check.SETTINGS, found.problem(), CrossSite.REMEDY));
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
}
