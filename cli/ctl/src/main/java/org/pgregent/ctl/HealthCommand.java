package org.pgregent.ctl;

import java.nio.file.Files;
import java.time.Duration;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentSkipListSet;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.TimeUnit;
import java.util.regex.Matcher;
import java.util.stream.Stream;
import org.pgregent.config.ServerList;
import org.pgregent.core.cluster.Json;
import org.pgregent.ctl.client.CtlException;
import org.pgregent.host.tls.CertificateDates;
import org.pgregent.operations.health.Finding;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

@Command(
        name = "health",
        description = {
            "Say whether the cluster is OK, DEGRADED or DOWN, why, and what helps. The second line says what happens next, and further problems follow.",
            "",
            "DOWN means that no node commits. The check writes nothing to the database. With an agent's configuration file or --api-url, it also works while the DCS is down. The exit code is 0 for OK, 1 for DEGRADED, and 2 for DOWN or if no agent answers."
        },
        footer = {
            "",
            "  regentctl health",
            "  regentctl health -f json",
            "  regentctl --api-url http://10.0.0.2:8008 health"
        })
final class HealthCommand extends CtlCommand {

    private static final Duration TIMEOUT = Duration.ofSeconds(15);

    /** After this time, other agents are asked too, because the nearest may hang. */
    private static final long HEAD_START_MILLIS = 700;

    private enum Output {
        text,
        json
    }

    @Parameters(paramLabel = "CLUSTER", arity = "0..1", description = CLUSTER)
    private Optional<String> name = Optional.empty();

    @Option(
            names = {"-f", "--format"},
            paramLabel = "FORMAT",
            description = "The output format: ${COMPLETION-CANDIDATES}")
    private Output format = Output.text;

    private final CompletableFuture<Map<String, Object>> answer = new CompletableFuture<>();
    private final List<String> failures = new CopyOnWriteArrayList<>();
    private final Set<String> expired = new ConcurrentSkipListSet<>();

    @Override
    int run() throws CtlException {
        Map<String, Object> report = report();
        if (format == Output.json) {
            terminal().println(Json.spaced(report));
        } else {
            terminal().println(headline(report));
            terminal().println(report.get("forecast") + ".");
            // The headline has the first problem.
            problems(report).stream()
                    .skip("OK".equals(report.get("state")) ? 0 : 1)
                    .forEach(terminal()::println);
        }
        return "OK".equals(report.get("state")) ? 0 : "DEGRADED".equals(report.get("state")) ? 1 : 2;
    }

    static String headline(Map<String, Object> report) {
        return report.get("state") + ": " + report.get("summary") + ".";
    }

    private static List<String> problems(Map<String, Object> report) {
        return (report.get("problems") instanceof List<?> all ? all : List.of())
                .stream()
                        .flatMap(each -> each instanceof Map<?, ?> problem
                                ? Stream.of("%s: %s. %s."
                                        .formatted(
                                                String.valueOf(problem.get("severity"))
                                                        .toUpperCase(Locale.ROOT),
                                                problem.get("problem"),
                                                problem.get("remedy")))
                                : Stream.empty())
                        .toList();
    }

    /** Returns the first answer of any agent. */
    private Map<String, Object> report() {
        try {
            Optional<String> nearest = nearestAgent(name);
            CompletableFuture<Void> first = askAll(nearest.stream().toList());
            CompletableFuture<Void> others = first.copy()
                    .completeOnTimeout(null, HEAD_START_MILLIS, TimeUnit.MILLISECONDS)
                    .thenComposeAsync(any -> askAll(answer.isDone() ? List.of() : otherAgents(nearest)), THREADS);
            CompletableFuture.anyOf(answer, CompletableFuture.allOf(first, others))
                    .join();
        } catch (CtlException e) {
            failures.add(String.valueOf(e.getMessage()));
        }
        Finding unknown = !expired.isEmpty()
                ? Finding.expiredCertificates(expired)
                : new Finding(
                        Finding.Check.AGENT,
                        true,
                        "no agent answers, so no node is known to accept writes",
                        "Start the agents, or name one with --api-url");
        return answer.getNow(Map.of(
                "state",
                "UNKNOWN",
                "summary",
                unknown.problem() + ". " + unknown.remedy(),
                "forecast",
                failures.isEmpty() ? "The cluster has no members" : String.join("; ", failures),
                "status",
                "critical",
                "problems",
                List.of(unknown.toJson())));
    }

    /** The machines of 'regent init' all use the same port, so their agents can be found without a quorum. */
    private List<String> otherAgents(Optional<String> nearest) {
        try {
            List<String> hosts = connector().config().embeddedHosts();
            Stream<String> urls = connector().apiUrl().isPresent()
                    ? Stream.empty()
                    : nearest.isPresent()
                                    && configFile()
                                            .filter(directory -> Files.exists(directory.resolve(ServerList.FILE)))
                                            .isPresent()
                            ? hosts.stream().map(host -> nearest.get()
                                    .replaceFirst("//.*:", Matcher.quoteReplacement("//" + host + ":")))
                            : cluster(name).state().members().stream().flatMap(member -> member.api().stream());
            return urls.filter(url -> !nearest.equals(Optional.of(url))).toList();
        } catch (CtlException e) {
            failures.add(String.valueOf(e.getMessage()));
            return List.of();
        }
    }

    private CompletableFuture<Void> askAll(List<String> urls) {
        return CompletableFuture.allOf(urls.stream()
                .map(url -> CompletableFuture.runAsync(() -> ask(url), THREADS))
                .toArray(CompletableFuture[]::new));
    }

    private void ask(String url) {
        try {
            answer.complete(connector().api().regent(url, "health", "forecast", TIMEOUT));
        } catch (CtlException e) {
            if (CertificateDates.isExpiry(e)) {
                expired.add(url.replaceAll("^https://|:\\d+/?$", ""));
            }
            failures.add(String.valueOf(e.getMessage()));
        }
    }
}
