package org.pgregent.rest.health;

import java.net.http.HttpResponse;
import java.time.Duration;
import java.util.Comparator;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.TimeUnit;
import java.util.function.BiFunction;
import java.util.stream.Stream;
import org.pgregent.core.agent.StatusBoard;
import org.pgregent.core.agent.StatusBoard.Cycle;
import org.pgregent.core.cluster.Json;
import org.pgregent.core.model.NodeName;
import org.pgregent.core.port.Clock;
import org.pgregent.rest.health.Finding.Check;

/**
 * Collects the findings of this node and of the other members. The checks run only on request and on a thread of their
 * own, because a failing disk can block them forever. Thread-safe.
 */
public final class Health {

    public static final String PATH = "/regent/health";
    public static final String NODE_PATH = PATH + "/node";

    private static final Duration AGE_MAX = Duration.ofSeconds(1);
    private static final Duration METRICS_AGE_MAX = Duration.ofSeconds(5);
    private static final Duration NODE_TIMEOUT = Duration.ofSeconds(6);
    private static final Duration MEMBER_TIMEOUT = NODE_TIMEOUT.plusSeconds(1);

    private final NodeName name;
    private final StatusBoard board;
    private final Clock clock;
    private final NodeChecks checks;
    private final BiFunction<String, Duration, CompletableFuture<HttpResponse<String>>> get;
    private volatile Optional<NodeReport> last = Optional.empty();
    private Optional<CompletableFuture<NodeReport>> run = Optional.empty();
    private long startNanos;

    /** @param get sends a GET request to another member, and fails if there is no response within the timeout */
    public Health(
            NodeName name,
            StatusBoard board,
            Clock clock,
            NodeChecks checks,
            BiFunction<String, Duration, CompletableFuture<HttpResponse<String>>> get) {
        this.name = name;
        this.board = board;
        this.clock = clock;
        this.checks = checks;
        this.get = get;
    }

    /** Returns the response to {@link #PATH}. It needs no DCS, because the last known members are asked directly. */
    public Map<String, Object> ofCluster() {
        Optional<Cycle> cycle = board.last();
        Map<NodeName, CompletableFuture<NodeReport>> asked = new LinkedHashMap<>();
        asked.put(name, own(AGE_MAX));
        board.cluster().stream()
                .flatMap(cluster -> cluster.members().stream())
                .filter(member -> member.runsPgregent() && !member.name().equals(name))
                .forEach(member -> member.apiUrl().ifPresent(url -> asked.put(member.name(), ask(member.name(), url))));
        Map<NodeName, NodeReport> reports = new LinkedHashMap<>();
        asked.forEach((member, report) -> reports.put(member, report.join()));
        List<Finding> findings = findings(cycle, reports);
        Map<String, Object> json = new LinkedHashMap<>();
        json.put("status", findings.isEmpty() ? "ok" : findings.get(0).critical() ? "critical" : "warning");
        json.put(
                "if_primary_fails",
                cycle.map(known -> new ClusterChecks(known, reports).outlook())
                        .orElse("If the primary fails now, " + name
                                + " cannot take over, because it has not reached the DCS since it started"));
        json.put("problems", findings.stream().map(Finding::toJson).toList());
        json.put("reported_by", name.value());
        return json;
    }

    /** Returns the response to {@link #NODE_PATH}. */
    public Map<String, Object> ofNode() {
        return own(AGE_MAX).join().toJson();
    }

    /** Returns the findings without waiting and without asking other members. This node's are those of the previous run. */
    public List<Finding> known() {
        CompletableFuture<NodeReport> next = own(METRICS_AGE_MAX);
        Optional<NodeReport> report = next.isDone() ? Optional.of(next.join()) : last;
        return findings(board.last(), report.map(own -> Map.of(name, own)).orElse(Map.of()));
    }

    /** Returns all findings, the critical ones first. */
    private List<Finding> findings(Optional<Cycle> cycle, Map<NodeName, NodeReport> reports) {
        List<Finding> ofCluster = cycle.map(known -> new ClusterChecks(known, reports).findings())
                .orElse(List.of(new Finding(
                        Check.DCS,
                        true,
                        "The agent of " + name + " is waiting for the DCS",
                        "Start the DCS servers, and read the agent's log")));
        return Stream.concat(
                        ofCluster.stream(), reports.values().stream().flatMap(report -> report.findings().stream()))
                .distinct()
                .sorted(Comparator.comparing((Finding finding) -> !finding.critical())
                        .thenComparing(Finding::check))
                .toList();
    }

    /** Starts the checks, unless they are running or have started recently. The result arrives within the timeout. */
    private synchronized CompletableFuture<NodeReport> own(Duration ageMax) {
        if (run.isEmpty() || run.get().isDone() && clock.monotonicNanos() - startNanos > ageMax.toNanos()) {
            startNanos = clock.monotonicNanos();
            run = Optional.of(CompletableFuture.supplyAsync(this::runChecks, work -> {
                Thread thread = new Thread(work, "health-checks");
                thread.setDaemon(true);
                thread.start();
            }));
        }
        return run.get()
                .copy()
                .orTimeout(NODE_TIMEOUT.toNanos(), TimeUnit.NANOSECONDS)
                .exceptionally(failure -> NodeReport.failed(
                        "The checks on %s did not finish: %s".formatted(name, cause(failure)),
                        "Check its disks and its load"))
                .whenComplete((report, failure) -> last = Optional.of(report));
    }

    private NodeReport runChecks() {
        try {
            return checks.run(board.last(), clock.wall());
        } catch (InterruptedException e) {
            throw new CompletionException(e);
        }
    }

    private CompletableFuture<NodeReport> ask(NodeName member, String apiUrl) {
        String url = apiUrl.replaceFirst("/patroni/?$", "") + NODE_PATH;
        return get.apply(url, MEMBER_TIMEOUT)
                .thenApply(response -> Json.object(response.body())
                        .flatMap(NodeReport::fromJson)
                        .orElseGet(() -> NodeReport.failed(
                                "%s was not checked, because %s returned status %d"
                                        .formatted(member, url, response.statusCode()),
                                "Run 'regentctl health' on that node")))
                .exceptionally(failure -> NodeReport.failed(
                        "The agent of %s does not answer at %s: %s".formatted(member, url, cause(failure)),
                        "Check that it runs, and that " + name + " can reach its port",
                        NodeReport.Fact.CANNOT_LEAD));
    }

    private static Throwable cause(Throwable failure) {
        return failure instanceof CompletionException && failure.getCause() != null ? failure.getCause() : failure;
    }
}
