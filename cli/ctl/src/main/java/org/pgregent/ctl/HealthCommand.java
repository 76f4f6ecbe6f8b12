package org.pgregent.ctl;

import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentSkipListSet;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.TimeUnit;
import java.util.regex.Matcher;
import java.util.stream.Stream;
import org.pgregent.admin.model.AdminException;
import org.pgregent.admin.model.HealthCode;
import org.pgregent.admin.model.HealthReport;
import org.pgregent.admin.protocol.AgentClient;
import org.pgregent.admin.protocol.ApiJson;
import org.pgregent.admin.protocol.Call;
import org.pgregent.admin.protocol.Endpoint.Empty;
import org.pgregent.admin.protocol.Endpoints;
import org.pgregent.config.ServerList;
import org.pgregent.core.cluster.Json;
import org.pgregent.ctl.client.CtlException;
import org.pgregent.host.ProcessorLoad;
import org.pgregent.host.tls.CertificateDates;
import org.pgregent.operations.health.Finding;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

@Command(
        name = "health",
        description = {
            "Say whether the cluster is OK, DEGRADED or DOWN, why, and what helps."
                    + " The second line says what happens next, and further problems follow.",
            "",
            "DOWN means that no node commits. The check writes nothing to the database."
                    + " With an agent's configuration file or --api-url, it also works while the DCS is down."
                    + " The exit code is 0 for OK, 1 for DEGRADED, and 2 for DOWN or if no agent answers."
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
    private static final Duration HEAD_START = Duration.ofMillis(700);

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

    private final CompletableFuture<HealthReport> answer = new CompletableFuture<>();
    private final List<String> failures = new CopyOnWriteArrayList<>();
    private final Set<String> expired = new ConcurrentSkipListSet<>();

    @Override
    int run() throws CtlException {
        HealthReport report = report();
        if (format == Output.json) {
            terminal().println(Json.spaced(ApiJson.fields(report)));
        } else {
            terminal().println(report.headline());
            terminal().println(report.forecast() + ".");
            // Unless the state is OK, the headline already shows the first problem, so it is skipped here.
            report.problems().stream()
                    .skip(report.state() == HealthReport.State.OK ? 0 : 1)
                    .forEach(each ->
                            terminal().println(each.severity() + ": " + each.problem() + ". " + each.remedy() + "."));
        }
        return switch (report.state()) {
            case OK -> 0;
            case DEGRADED -> 1;
            case DOWN, UNKNOWN -> 2;
        };
    }

    /** Returns the first answer of any agent. */
    private HealthReport report() {
        try {
            Optional<String> nearest = nearestAgent(name);
            CompletableFuture<Void> first = askAll(nearest.stream().toList());
            CompletableFuture<Void> others = first.copy()
                    .completeOnTimeout(null, ProcessorLoad.stretch(HEAD_START).toMillis(), TimeUnit.MILLISECONDS)
                    .thenComposeAsync(any -> askAll(answer.isDone() ? List.of() : otherAgents(nearest)), THREADS);
            CompletableFuture.anyOf(answer, CompletableFuture.allOf(first, others))
                    .join();
        } catch (CtlException e) {
            failures.add(String.valueOf(e.getMessage()));
        }
        Finding unknown = !expired.isEmpty()
                ? Finding.expiredCertificates(expired)
                : new Finding(
                        HealthCode.NO_AGENT_ANSWERS,
                        true,
                        "no agent answers, so no node is known to accept writes",
                        "Start the agents, or name one with --api-url");
        String why = failures.isEmpty() ? "The cluster has no members" : String.join("; ", failures);
        return answer.getNow(HealthReport.of(HealthReport.State.UNKNOWN, unknown.published(), why, Optional.empty()));
    }

    private List<String> otherAgents(Optional<String> nearest) {
        try {
            return agentUrls(nearest)
                    .filter(url -> !nearest.equals(Optional.of(url)))
                    .toList();
        } catch (CtlException e) {
            failures.add(String.valueOf(e.getMessage()));
            return List.of();
        }
    }

    private Stream<String> agentUrls(Optional<String> nearest) throws CtlException {
        List<String> hosts = connector().config().embeddedHosts();
        if (connector().apiUrl().isPresent()) {
            return Stream.empty();
        }
        if (nearest.isPresent() && hasServerList()) {
            // In a cluster created by 'regent init', all agents use the same REST port. Their URLs can therefore be
            // built from the host names, even while the DCS is down.
            String url = nearest.get();
            return hosts.stream().map(host -> url.replaceFirst("//.*:", Matcher.quoteReplacement("//" + host + ":")));
        }
        return cluster(name).state().members().stream().flatMap(member -> member.api().stream());
    }

    private boolean hasServerList() throws CtlException {
        Optional<Path> directory = configFile();
        return directory.isPresent() && Files.exists(directory.get().resolve(ServerList.FILE));
    }

    private CompletableFuture<Void> askAll(List<String> urls) {
        return CompletableFuture.allOf(urls.stream()
                .map(url -> CompletableFuture.runAsync(() -> ask(url), THREADS))
                .toArray(CompletableFuture[]::new));
    }

    private void ask(String url) {
        try {
            answer.complete(new AgentClient(connector().api().transport(), url, url)
                    .send(Endpoints.HEALTH, Call.of(new Empty()), TIMEOUT));
        } catch (CtlException | AdminException | InterruptedException e) {
            if (CertificateDates.isExpiry(e)) {
                expired.add(url.replaceAll("^https://|:\\d+/?$", ""));
            }
            failures.add(String.valueOf(e.getMessage()));
        }
    }
}
