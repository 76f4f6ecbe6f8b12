package org.pgregent.operations.health;

import java.net.http.HttpResponse;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.function.BiFunction;
import java.util.function.Supplier;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.pgregent.admin.model.HealthProblem;
import org.pgregent.admin.model.HealthReport;
import org.pgregent.core.agent.StatusBoard;
import org.pgregent.core.cluster.Json;
import org.pgregent.core.model.ClusterView;
import org.pgregent.core.model.MemberView;
import org.pgregent.core.model.NodeName;
import org.pgregent.core.model.RecoveryView;
import org.pgregent.core.model.Upstream;
import org.pgregent.core.port.Clock;
import org.pgregent.dcs.spi.Dcs;
import org.pgregent.host.ProcessorLoad;
import org.pgregent.pg.observe.CommitProbe;
import org.pgregent.pg.observe.CommitProbe.State;
import org.pgregent.pg.observe.Diagnostics;

/** Checks this node and asks the other members, on request. An answer takes a few seconds at most. Thread-safe. */
public final class Health {

    public static final String NODE_PATH = "/regent/health/node";

    private static final Duration AGE_MAX = Duration.ofMillis(500);
    private static final Duration METRICS_AGE_MAX = Duration.ofSeconds(5);
    private static final Duration QUERY_TIMEOUT = Duration.ofSeconds(2);
    private static final Duration MEMBER_TIMEOUT = BackgroundCheck.TIMEOUT.plusMillis(500);

    /**
     * If two health requests are further apart than this, a problem that both see is not assumed to have lasted the
     * whole time.
     */
    private static final Duration UNWATCHED_MAX = Duration.ofMinutes(2);

    private static final Pattern FATAL = Pattern.compile("(?s).*\\b((?:FATAL|PANIC): .*?)(?: \\| .*| \\(more in .*)?");

    private final NodeName name;
    private final StatusBoard board;
    private final Clock clock;
    private final Diagnostics diagnostics;
    private final BiFunction<String, Duration, CompletableFuture<HttpResponse<String>>> get;
    private final Supplier<RecoveryView> recoveries;
    private final BackgroundCheck<NodeReport> checks;
    private final BackgroundCheck<CommitProbe.Result> commits;
    private final BackgroundCheck<List<Dcs.Server>> dcsServers;
    private final DependencyCache dependencies;
    private final EarlierCycles earlier = new EarlierCycles();
    private final LastCommit lastCommit = new LastCommit();
    private Optional<Long> firstProblemNanos = Optional.empty();
    private long lastProblemNanos;

    /** @param get sends a GET request to another member, and fails if there is no response within the timeout */
    public Health(
            NodeName name,
            StatusBoard board,
            Clock clock,
            NodeChecks node,
            Diagnostics diagnostics,
            Dcs dcs,
            Supplier<RecoveryView> recoveries,
            BiFunction<String, Duration, CompletableFuture<HttpResponse<String>>> get) {
        this.name = name;
        this.board = board;
        this.clock = clock;
        this.diagnostics = diagnostics;
        this.get = get;
        this.dependencies = new DependencyCache(diagnostics);
        this.recoveries = recoveries;
        this.checks = new BackgroundCheck<>(
                () -> node.run(board.last(), earlier.lastingLag(), clock.wall())
                        .withFindings(RecoveryChecks.returned(recoveries.get())),
                NodeReport.failed("The checks on " + name + " did not finish", "Check its disks and its load"));
        this.commits = new BackgroundCheck<>(
                () -> diagnostics.commits(board.last().map(cycle -> cycle.node().postgres()), queryTimeout()),
                new CommitProbe.Result(State.HANGS));
        this.dcsServers = new BackgroundCheck<>(() -> dcs.servers(queryTimeout()), List.of());
        board.onCycle(earlier::onCycle);
        board.onCycle(lastCommit::onCycle);
    }

    /** Returns the state of the cluster. It needs no DCS, because the last known members are asked directly. */
    public HealthReport ofCluster() {
        Optional<Finding> removal = removal();
        if (removal.isPresent()) {
            return HealthReports.ofRemovedNode(name, removal.get());
        }
        Survey survey = surveyCluster();
        List<Finding> findings = new ClusterChecks(survey).findings(clock.wall());
        return HealthReports.of(survey, findings, degradedFor(findings));
    }

    private Survey surveyCluster() {
        Map<NodeName, MemberView> members = members();
        CompletableFuture<List<Dcs.Server>> dcs = dcsServers.result(AGE_MAX);
        Map<NodeName, CompletableFuture<Optional<NodeReport>>> agents = new TreeMap<>();
        Map<NodeName, CompletableFuture<Optional<State>>> servers = new TreeMap<>();
        members.forEach((member, key) -> {
            if (member.equals(name)) {
                agents.put(member, own().thenApply(Optional::of));
            } else {
                boolean mayRunPgregent = key.runsPgregent() || !key.fields().containsKey("version");
                if (mayRunPgregent && key.apiUrl().isPresent()) {
                    agents.put(member, ask(member, key.apiUrl().get()));
                }
                CompletableFuture<Optional<NodeReport>> agent =
                        agents.getOrDefault(member, CompletableFuture.completedFuture(Optional.empty()));
                servers.put(member, askServer(key, agent));
            }
        });
        Map<NodeName, NodeReport> reports = new TreeMap<>();
        Set<NodeName> silent = new TreeSet<>();
        Map<NodeName, State> states = new TreeMap<>();
        agents.forEach((member, answer) ->
                answer.join().ifPresentOrElse(report -> reports.put(member, report), () -> silent.add(member)));
        reports.forEach((member, report) -> report.commits().ifPresent(state -> states.put(member, state)));
        servers.keySet().removeAll(states.keySet());
        servers.forEach((member, answer) -> answer.join().ifPresent(state -> states.put(member, state)));
        unknownPrimary(members, states).ifPresent(host -> {
            members.put(host, new MemberView(host, Map.of(), Optional.empty(), ""));
            states.put(host, State.COMMITS);
            if (board.cluster().map(ClusterView::reachable).orElse(false)) {
                // The DCS is reachable but has no member key for this host, so its agent is not running.
                silent.add(host);
            }
        });
        return new Survey(name, board.last(), members, reports, silent, states, dcs.join(), clock.wall());
    }

    /**
     * Returns the host from which this standby streams, if that host is a primary but not a known member. This happens
     * if the agent has started during a DCS outage, or after a rotation of the secrets has emptied the DCS.
     */
    private Optional<NodeName> unknownPrimary(Map<NodeName, MemberView> members, Map<NodeName, State> states) {
        boolean knowsNoPrimary = Set.of(State.STANDBY, State.STOPPED).containsAll(states.values());
        boolean followsAnotherCluster =
                board.cluster().map(ClusterView::isStandbyCluster).orElse(false);
        if (!knowsNoPrimary || followsAnotherCluster || states.get(name) != State.STANDBY) {
            return Optional.empty();
        }
        List<Upstream> asked = members.values().stream()
                .flatMap(member -> member.asUpstream().stream())
                .toList();
        return diagnostics
                .walSender(queryTimeout())
                .filter(sender -> asked.stream().noneMatch(sender::hasAddressOf))
                .filter(sender -> diagnostics.stateOf(sender, queryTimeout()).equals(Optional.of(State.COMMITS)))
                .map(Upstream::name);
    }

    private Optional<Finding> removal() {
        return recoveries.get().removedBy().map(notice -> RecoveryChecks.removed(name, notice));
    }

    /** Returns the response to {@link #NODE_PATH}. */
    public Map<String, Object> ofNode() {
        return own().join().toJson();
    }

    /**
     * Returns the findings without waiting and without asking other members. This node's own findings come from the
     * previous run of its checks.
     */
    public List<Finding> known() {
        Optional<Finding> removal = removal();
        if (removal.isPresent()) {
            return List.of(removal.get());
        }
        Map<NodeName, NodeReport> reports = checks.known(METRICS_AGE_MAX)
                .map(report -> Map.of(name, report))
                .orElse(Map.of());
        // The cached result of the commit probe may be from before a change of roles. It is therefore used only if it
        // shows a blocked server.
        Map<NodeName, State> states = commits.known(METRICS_AGE_MAX)
                .map(CommitProbe.Result::state)
                .filter(state ->
                        !Set.of(State.COMMITS, State.STANDBY, State.STOPPED).contains(state))
                .map(state -> Map.of(name, state))
                .orElse(Map.of());
        return new ClusterChecks(new Survey(
                        name,
                        board.last(),
                        members(),
                        reports,
                        Set.of(),
                        states,
                        dcsServers.known(METRICS_AGE_MAX).orElse(List.of()),
                        clock.wall()))
                .findings(clock.wall());
    }

    /** Returns PostgreSQL's last fatal error in the message of a failed start, or else the whole message. */
    private static String fatalLine(String failure) {
        Matcher line = FATAL.matcher(failure);
        return line.matches() ? line.group(1) : failure;
    }

    private synchronized Optional<Duration> degradedFor(List<Finding> findings) {
        long now = clock.monotonicNanos();
        boolean seenRecently = now - lastProblemNanos < UNWATCHED_MAX.toNanos();
        Optional<Long> since = seenRecently ? firstProblemNanos : Optional.empty();
        firstProblemNanos = findings.stream().allMatch(finding -> finding.severity() == HealthProblem.Severity.NOTICE)
                ? Optional.empty()
                : Optional.of(since.orElse(now));
        lastProblemNanos = now;
        return earlier.incompleteFor(now).or(() -> since.map(first -> Duration.ofNanos(now - first)));
    }

    /**
     * Returns all known members, including those listed in the /failsafe key. An agent that has started during an
     * outage knows the other members only from that key.
     */
    private Map<NodeName, MemberView> members() {
        Map<NodeName, MemberView> members = earlier.members();
        board.cluster().ifPresent(cluster -> cluster.failsafeMap()
                .apiUrls()
                .forEach((member, url) -> members.computeIfAbsent(
                        NodeName.describing(member),
                        unseen -> new MemberView(unseen, Map.of("api_url", url), Optional.empty(), ""))));
        members.putIfAbsent(name, new MemberView(name, Map.of(), Optional.empty(), ""));
        return members;
    }

    private CompletableFuture<NodeReport> own() {
        return ownChecks().thenCombine(dependencies.get(board.last()), NodeReport::withPlatform);
    }

    private CompletableFuture<NodeReport> ownChecks() {
        return commits.result(AGE_MAX).thenCombine(checks.result(AGE_MAX), (probe, report) -> {
            Map<String, Object> more = new TreeMap<>(Map.of(
                    NodeReport.COMMITS,
                    probe.state().name(),
                    NodeReport.TIME,
                    clock.wall().toEpochMilli(),
                    NodeReport.CLOCK_OFFSET,
                    0));
            lastCommit
                    .ago(clock.monotonicNanos())
                    .ifPresent(ago -> more.put(
                            NodeReport.WITHOUT_COMMIT,
                            Math.max(ago.toSeconds(), probe.atLeast().toSeconds())));
            board.last()
                    .ifPresent(cycle ->
                            more.put(NodeReport.DECISION, cycle.decision().because()));
            earlier.startFailure().ifPresent(why -> more.put(NodeReport.START_FAILURE, fatalLine(why)));
            return report.with(more);
        });
    }

    /** The result is empty if the agent does not answer. */
    private CompletableFuture<Optional<NodeReport>> ask(NodeName member, String apiUrl) {
        return get.apply(apiUrl.replaceFirst("/patroni/?$", "") + NODE_PATH, memberTimeout())
                .thenApply(response -> Optional.of(parseReport(member, response)))
                .exceptionally(failure -> CertificateChecks.afterFailedRequest(member, failure));
    }

    private NodeReport parseReport(NodeName member, HttpResponse<String> response) {
        Optional<NodeReport> report = Json.object(response.body()).flatMap(NodeReport::fromJson);
        if (report.isEmpty()) {
            return NodeReport.failed(
                    "%s was not checked, because its agent returned status %d".formatted(member, response.statusCode()),
                    "Run 'regentctl health' on that node");
        }
        long clockOffset = report.get()
                .number(NodeReport.TIME)
                .map(time -> time - clock.wall().toEpochMilli())
                .orElse(0L);
        return report.get().with(Map.of(NodeReport.CLOCK_OFFSET, clockOffset));
    }

    /**
     * Queries a member's PostgreSQL directly if its agent has not reported in time, because PostgreSQL can serve
     * clients without its agent.
     */
    private CompletableFuture<Optional<State>> askServer(
            MemberView member, CompletableFuture<Optional<NodeReport>> agent) {
        CompletableFuture<Optional<State>> reported = agent.copy()
                .completeOnTimeout(
                        Optional.empty(),
                        ProcessorLoad.stretch(MEMBER_TIMEOUT.minus(QUERY_TIMEOUT))
                                .toMillis(),
                        TimeUnit.MILLISECONDS)
                .thenApply(report -> report.flatMap(NodeReport::commits));
        CompletableFuture<Optional<State>> queried = reported.thenApplyAsync(
                        state -> state.or(() -> stateWithoutReport(member)), BackgroundCheck.THREADS)
                .completeOnTimeout(Optional.of(State.STOPPED), memberTimeout().toMillis(), TimeUnit.MILLISECONDS);
        // A primary whose WAL keeps arriving here is running, even if this agent cannot connect to it.
        CompletableFuture<Boolean> sendsWal = reported.thenApplyAsync(
                        state -> state.isEmpty() && isPrimaryThatSendsWal(member), BackgroundCheck.THREADS)
                .completeOnTimeout(false, memberTimeout().toMillis(), TimeUnit.MILLISECONDS);
        return queried.thenCombine(sendsWal, (state, sends) -> sends ? Optional.of(State.COMMITS) : state);
    }

    /**
     * Finds the state of a member that has sent no health report, by querying its PostgreSQL. An agent that has just
     * started may know only the member's API URL, and gets no health reports until it has registered. It reads the role
     * from the member's public status instead.
     */
    private Optional<State> stateWithoutReport(MemberView member) {
        if (member.asUpstream().isPresent()) {
            return diagnostics.stateOf(member.asUpstream().get(), queryTimeout());
        }
        return member.apiUrl()
                .flatMap(this::publicStatus)
                // Another member may have taken over the address.
                .filter(fields -> fields.get("patroni") instanceof Map<?, ?> agent
                        && member.name().value().equals(agent.get("name")))
                .map(fields -> new MemberView(member.name(), fields, Optional.empty(), ""))
                .filter(MemberView::isRunning)
                .map(status -> status.reportsPrimary() ? State.COMMITS : State.STANDBY);
    }

    private Optional<Map<String, Object>> publicStatus(String apiUrl) {
        return get.apply(apiUrl, queryTimeout())
                .thenApply(response -> Json.object(response.body()))
                .exceptionally(noAnswer -> Optional.empty())
                .join();
    }

    private boolean isPrimaryThatSendsWal(MemberView member) {
        Optional<Upstream> server = member.asUpstream();
        return member.reportsPrimary()
                && server.isPresent()
                && diagnostics.receivesWalFrom(server.get(), queryTimeout());
    }

    private static Duration queryTimeout() {
        return ProcessorLoad.stretch(QUERY_TIMEOUT);
    }

    private static Duration memberTimeout() {
        return ProcessorLoad.stretch(MEMBER_TIMEOUT);
    }
}
