package org.pgregent.ctl;

import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import java.util.stream.Stream;
import org.pgregent.core.cluster.Json;
import org.pgregent.ctl.client.CtlException;
import org.pgregent.ctl.client.Member;
import org.pgregent.rest.health.Finding;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

@Command(
        name = "health",
        description = {
            "Say what happens if the primary fails now, and list each problem of the cluster with its remedy.",
            "",
            "With an agent's configuration file or --api-url, the command also works while the DCS is down. The exit code is 0 if all is well, 1 for warnings, and 2 if writes have stopped, are about to stop, or no agent answers."
        },
        footer = {
            "",
            "  regentctl health",
            "  regentctl health -f json",
            "  regentctl --api-url http://10.0.0.2:8008 health"
        })
final class HealthCommand extends CtlCommand {

    private static final Duration TIMEOUT = Duration.ofSeconds(15);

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

    @Override
    int run() throws CtlException {
        Map<String, Object> report = report();
        if (format == Output.json) {
            terminal().println(Json.spaced(report));
        } else {
            terminal().println(report.get("if_primary_fails") + ".");
            List<String> problems = problems(report);
            (problems.isEmpty() ? List.of("No problems were found.") : problems).forEach(terminal()::println);
        }
        return "ok".equals(report.get("status")) ? 0 : "warning".equals(report.get("status")) ? 1 : 2;
    }

    static List<String> problems(Map<String, Object> report) {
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

    /** Asks the nearest agent first, because finding the others needs the DCS. */
    private Map<String, Object> report() {
        List<String> failures = new ArrayList<>();
        try {
            Optional<String> nearest = nearestAgent(name);
            Optional<Map<String, Object>> report =
                    nearest.isPresent() ? ask(nearest.get(), failures) : Optional.empty();
            if (report.isPresent()) {
                return report.get();
            }
            for (Member member : connector().apiUrl().isPresent()
                    ? List.<Member>of()
                    : cluster(name).state().leaderFirst()) {
                report = member.api().equals(nearest) ? Optional.empty() : ask(MemberSelection.api(member), failures);
                if (report.isPresent()) {
                    return report.get();
                }
            }
        } catch (CtlException e) {
            failures.add(String.valueOf(e.getMessage()));
        }
        Finding unknown = new Finding(
                Finding.Check.AGENT,
                true,
                "No agent reported on the cluster: "
                        + (failures.isEmpty() ? "it has no members" : String.join("; ", failures)),
                "Check that the agents run, or name one with --api-url");
        return Map.of(
                "status",
                "critical",
                "if_primary_fails",
                "The state of the cluster is unknown",
                "problems",
                List.of(unknown.toJson()));
    }

    private Optional<Map<String, Object>> ask(String url, List<String> failures) {
        try {
            return Optional.of(connector().api().regent(url, "health", "problems", TIMEOUT));
        } catch (CtlException e) {
            failures.add(String.valueOf(e.getMessage()));
            return Optional.empty();
        }
    }
}
