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
import org.pgregent.admin.model.HealthCode;
import org.pgregent.admin.model.HealthProblem;
import org.pgregent.core.model.ClusterView;
import org.pgregent.core.model.CrossSite;
import org.pgregent.core.model.MaintenanceMarks;
import org.pgregent.core.model.MemberView;
import org.pgregent.core.model.NodeName;
import org.pgregent.core.model.StandbyCluster;
import org.pgregent.core.model.SyncSettings;
import org.pgregent.dcs.spi.HostPort;
import org.pgregent.host.Quantities;
import org.pgregent.operations.health.Finding.Check;
import org.pgregent.pg.observe.CommitProbe.State;

/** Turns a {@link Survey} into findings, one for each cause. It does no I/O. */
final class ClusterChecks {

    private static final Duration CLOCK_OFFSET_MAX = Duration.ofSeconds(5);

    /** During an outage, these findings are only its consequences, so they are not reported. */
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
        findings.addAll(reportedByNodes(findings, down));
        if (!down && findings.stream().noneMatch(ClusterChecks::affectsFailover)) {
            withoutSynchronousStandby().or(Forecast.of(survey)::finding).ifPresent(findings::add);
        }
        if (survey.serving().size() > 1) {
            findings.add(new Finding(
                    HealthCode.TWO_PRIMARIES,
                    true,
                    Finding.list(survey.serving(), "and") + " each accept writes",
                    "Stop the agent and PostgreSQL on the one that 'regentctl list' does not show"
                            + " as the leader, and copy its data directory: its agent would discard its commits"));
        }
        findings.addAll(CertificateChecks.witnesses(survey.dcs(), cluster, now));
        findings.addAll(new PlannedWork(survey).marks());
        findings.addAll(clocks());
        findings.addAll(new NodeDifferences(survey).findings());
        pendingRestart().ifPresent(findings::add);
        alterSystem().ifPresent(findings::add);
        crossSite().ifPresent(findings::add);
        agentVersions().ifPresent(findings::add);
        postgresVersions().ifPresent(findings::add);
        findings.sort(Comparator.comparing(Finding::severity).thenComparing(Finding::check));
        if (down) {
            findings.add(0, Outage.of(survey).cause());
        }
        // Expired certificates come first, because they cause most other problems and make the usual remedies fail.
        // Only a second primary is more urgent.
        if (!survey.expired().isEmpty() && survey.serving().size() < 2) {
            findings.add(0, Finding.expiredCertificates(survey.expired()));
        }
        return findings.stream().distinct().toList();
    }

    /** Returns the nodes' own findings, except those that an outage or one of the known findings explains. */
    private List<Finding> reportedByNodes(List<Finding> known, boolean down) {
        Set<String> explained = known.stream()
                .map(Finding::about)
                .filter(name -> !name.isEmpty())
                .map(name -> NodeName.describing(name).slotName())
                .collect(Collectors.toSet());
        return survey.reports().values().stream()
                .flatMap(report -> report.findings().stream())
                .filter(finding -> finding.about().isEmpty()
                        || !explained.contains(
                                NodeName.describing(finding.about()).slotName()))
                .filter(finding -> !down || !EFFECTS_OF_AN_OUTAGE.contains(finding.check()))
                .toList();
    }

    private static boolean affectsFailover(Finding finding) {
        return finding.severity() != HealthProblem.Severity.NOTICE
                && finding.check().compareTo(Check.FAILOVER) <= 0;
    }

    static Finding dcs(Survey survey, boolean down) {
        boolean failsafe = survey.isFailsafeActive();
        boolean ownPrimary = survey.serving().contains(survey.me());
        boolean affectsPrimary = ownPrimary || survey.lacksMajority();
        boolean endangersPrimary = affectsPrimary && !failsafe;
        String problem = survey.me() + " cannot reach the DCS";
        if (!survey.lost().isEmpty()) {
            problem += ", and " + Survey.doNotAnswer(survey.lost());
        }
        if (failsafe && !down) {
            problem += "; failsafe mode keeps the primary running";
        }
        return new Finding(
                HealthCode.DCS_UNREACHABLE,
                down || endangersPrimary,
                problem,
                "Check the DCS servers and the network; 'regentctl logs " + survey.me() + "' shows the error");
    }

    private List<Finding> members() {
        List<Finding> findings = new ArrayList<>();
        boolean paused = survey.cycle().orElseThrow().settings().paused();
        if (paused) {
            findings.add(new PlannedWork(survey).pause());
        }
        Set<String> lost = survey.lost();
        for (String name : lost) {
            State server = survey.servers().getOrDefault(NodeName.describing(name), State.STOPPED);
            if (server == State.STOPPED) {
                findings.add(absentMember(name));
            } else if (!paused || server != State.COMMITS) {
                findings.add(new Finding(
                                HealthCode.AGENT_DOWN,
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
                        HealthCode.MEMBER_NOT_REGISTERED,
                        name + " is not registered in the DCS",
                        "Run 'regentctl logs " + name + "'")
                .about(name)));
        survey.idleDcsServersBeside(
                        Stream.concat(lost.stream(), cutOff.stream()).toList())
                .forEach(address -> findings.add(idleDcsServer(address)));
        cluster.members().stream()
                .filter(member -> !lost.contains(member.name().value())
                        && !member.fields().containsKey(MemberView.KEEPS_COMMITS))
                .forEach(member -> replication(member).ifPresent(findings::add));
        return findings;
    }

    private Finding absentMember(String name) {
        if (MaintenanceMarks.in(cluster).has(name)) {
            return warning(
                            HealthCode.MEMBER_DOWN,
                            name + " is down for maintenance",
                            "Wait for its reboot, or start it")
                    .about(name);
        }
        String remedy = "Start " + name;
        if (survey.isEmbedded()) {
            remedy += " or, if it is gone for good, run 'regentctl remove-node " + name + "'";
        }
        return warning(HealthCode.MEMBER_DOWN, name + " does not answer", remedy)
                .about(name);
    }

    private Finding idleDcsServer(HostPort address) {
        String problem = "The DCS server %s is down or has no quorum".formatted(address);
        if (survey.spareDcsServers() == 0) {
            problem += ", and the DCS would not survive another failure";
        }
        String remedy =
                survey.isEmbedded() ? "Start the agent or witness on that machine" : "Start it, and check the network";
        return warning(HealthCode.DCS_SERVER_DOWN, problem, remedy);
    }

    private Optional<Finding> replication(MemberView member) {
        NodeName name = member.name();
        if (cluster.change().isHeld(name) || cluster.change().restoresInPlaceOn(name)) {
            return Optional.empty();
        }
        State state = survey.state(name);
        boolean hasUpstream = !cluster.isLeader(name)
                || survey.cycle()
                        .flatMap(last -> last.settings().standbyCluster())
                        .flatMap(StandbyCluster::source)
                        .isPresent();
        boolean shouldStream =
                state == State.STANDBY && hasUpstream && !member.tags().noStream();
        String problem;
        if (state == State.STOPPED || state == State.HANGS) {
            problem = survey.whyStopped(name);
        } else if (shouldStream && !Survey.streams(member)) {
            problem = name + " does not stream WAL";
        } else {
            return Optional.empty();
        }
        String remedy = "Run 'regentctl logs " + name + (state == State.STOPPED ? "'" : " --postgres'");
        return Optional.of(
                warning(HealthCode.STANDBY_NOT_STREAMING, problem, remedy).about(name.value()));
    }

    /**
     * Reports each node that stays stopped because it has the only copy of some commits. The remedy does not offer to
     * discard these commits.
     */
    private List<Finding> keptCommits() {
        return cluster.members().stream()
                .filter(member -> member.fields().containsKey(MemberView.KEEPS_COMMITS))
                .map(member -> keptCommitsOf(member.name()))
                .toList();
    }

    private Finding keptCommitsOf(NodeName name) {
        String problem = "%s has commits that the %s lacks, so it keeps its data and stays stopped"
                .formatted(name, cluster.isStandbyCluster() ? "source" : "primary");
        String command = cluster.isStandbyCluster()
                ? "regentctl promote-cluster"
                : "regentctl failover --candidate " + name + " --accept-data-loss";
        String remedy = "Decide which commits count (after-a-restore.md). To continue with its own, run '%s'"
                .formatted(command);
        return new Finding(HealthCode.NODE_KEEPS_COMMITS, true, problem, remedy).about(name.value());
    }

    private Optional<Finding> withoutSynchronousStandby() {
        SyncSettings sync = survey.cycle().orElseThrow().settings().sync();
        boolean hasSynchronousStandby =
                cluster.activeSync().map(key -> !key.voters().isEmpty()).orElse(false);
        if (!sync.isOn() || cluster.isStandbyCluster() || hasSynchronousStandby) {
            return Optional.empty();
        }
        return Optional.of(new Finding(
                HealthCode.NO_SYNCHRONOUS_STANDBY,
                sync.strict(),
                "There is no synchronous standby, so commits " + (sync.strict() ? "wait" : "exist only on the primary"),
                "Wait until a standby streams, or add one. It must have neither the tag nosync nor nofailover"));
    }

    private Optional<Finding> pendingRestart() {
        List<String> names = cluster.members().stream()
                .filter(member -> Boolean.TRUE.equals(member.fields().get("pending_restart")))
                .map(member -> member.name().value())
                .toList();
        if (names.isEmpty()) {
            return Optional.empty();
        }
        return Optional.of(warning(
                HealthCode.RESTART_PENDING,
                "Changed parameters wait for a restart of " + String.join(", ", names),
                "Run 'regentctl restart --rolling --pending'"));
    }

    /**
     * Reports the nodes whose clocks are wrong. The median of all clocks is taken as the correct time, so that all
     * agents blame the same node.
     */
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
                .map(node -> wrongClock(node.getKey(), node.getValue() - median))
                .toList();
    }

    private static Finding wrongClock(NodeName name, long offsetMillis) {
        String offset = Quantities.time(Duration.ofMillis(offsetMillis).abs());
        return warning(
                HealthCode.CLOCKS_DIFFER,
                "The clock of %s is %s %s the others".formatted(name, offset, offsetMillis > 0 ? "ahead of" : "behind"),
                "Run 'timedatectl set-ntp true' on every node");
    }

    /**
     * Reports ALTER SYSTEM settings that differ between the nodes; ALTER SYSTEM is not replicated. A setting that is
     * the same everywhere, as after cloning, is not a problem.
     */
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
        if (differences.isEmpty()) {
            return Optional.empty();
        }
        return Optional.of(warning(
                HealthCode.ALTER_SYSTEM_DIFFERS,
                "A failover would change what ALTER SYSTEM has set: " + String.join(", ", differences),
                "Set it with 'regentctl edit-config -p', and run ALTER SYSTEM RESET there"));
    }

    private Optional<Finding> crossSite() {
        return cluster.config()
                .flatMap(config -> CrossSite.unsupportedIn(config.value()))
                .map(found -> warning(HealthCode.CROSS_SITE_UNSUPPORTED, found.problem(), CrossSite.REMEDY));
    }

    private Optional<Finding> agentVersions() {
        return versions(
                "agent", member -> Optional.of(agentVersion(member)), "Finish the upgrade, and restart the old agents");
    }

    private static String agentVersion(MemberView member) {
        return member.runsPgregent()
                ? "pgregent " + member.fields().get("regent_version")
                : "Patroni " + member.fields().get("version");
    }

    private Optional<Finding> postgresVersions() {
        return versions(
                "PostgreSQL",
                member ->
                        Optional.ofNullable(survey.reports().get(member.name())).flatMap(NodeReport::postgres),
                "Install the same version everywhere, then run 'regentctl restart --rolling'");
    }

    private Optional<Finding> versions(String program, Function<MemberView, Optional<String>> version, String remedy) {
        Map<String, List<NodeName>> members = new TreeMap<>();
        for (MemberView member : cluster.members()) {
            Optional<String> found = version.apply(member);
            if (found.isPresent()) {
                members.computeIfAbsent(found.get(), any -> new ArrayList<>()).add(member.name());
            }
        }
        if (members.size() < 2) {
            return Optional.empty();
        }
        String list = members.entrySet().stream()
                .map(entry -> entry.getKey() + " on " + entry.getValue())
                .collect(Collectors.joining(", "));
        return Optional.of(
                warning(HealthCode.VERSIONS_DIFFER, "The %s versions differ: %s".formatted(program, list), remedy));
    }
}
