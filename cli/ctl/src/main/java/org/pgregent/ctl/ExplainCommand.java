package org.pgregent.ctl;

import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.function.Function;
import org.pgregent.core.cluster.Json;
import org.pgregent.ctl.client.CtlException;
import org.pgregent.ctl.client.MemberApi;
import org.pgregent.ctl.console.Yamls;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

@Command(
        name = "explain",
        description = {
            "Show the latest decision of a member's agent and the reason for it."
                    + " Queries the leader by default, or another member if the leader does not answer.",
            "",
            "Patroni does not support this command; read its log instead."
        },
        footer = {
            "",
            "  regentctl explain                                   the leader's latest decision",
            "  regentctl explain -m node2                          why node2 is not the leader",
            "  regentctl --api-url http://10.0.0.2:8008 explain    query that member directly, even if the DCS is down"
        })
final class ExplainCommand extends CtlCommand {

    private static final Set<String> FORMATTED_KEYS =
            Set.of("name", "role", "state", "leads", "decision", "candidates", "changes");

    private enum DataFormat {
        json,
        yaml,
        yml
    }

    /** The maximum number of entries printed for a list. JSON and YAML output is not truncated. */
    private static final int MAX_ENTRIES = 10;

    @Parameters(paramLabel = "CLUSTER", arity = "0..1", description = CLUSTER)
    private Optional<String> name = Optional.empty();

    @Option(
            names = {"-m", "--member"},
            paramLabel = "MEMBER",
            description = "Query the member with this name.")
    private Optional<String> member = Optional.empty();

    @Option(
            names = {"-f", "--format"},
            paramLabel = "FORMAT",
            description = "Print the complete response as json or yaml.")
    private Optional<DataFormat> format = Optional.empty();

    @Override
    int run() throws CtlException {
        Map<String, Object> response = explanation();
        if (format.isPresent()) {
            terminal()
                    .println(
                            format.get() == DataFormat.json
                                    ? Json.spaced(response)
                                    : Yamls.block(response).stripTrailing());
            return 0;
        }
        terminal()
                .println(response.get("name") + ": " + response.get("role") + ", " + response.get("state")
                        + (Boolean.TRUE.equals(response.get("leads")) ? leadershipBasis(response) : ""));
        if (response.get("decision") instanceof Map<?, ?> decision) {
            terminal().println("  " + decision.get("action") + ", because " + decision.get("because"));
            terminal().println("  decided at " + decision.get("at") + " by the rule " + decision.get("rule"));
        }
        Map<String, Object> rest = new LinkedHashMap<>(response);
        rest.keySet().removeAll(FORMATTED_KEYS);
        if (!rest.isEmpty()) {
            terminal().println("");
            terminal().println(Yamls.block(rest).stripTrailing());
        }
        printList(
                "Earlier decisions",
                response.get("changes"),
                each -> each.get("at") + " " + each.get("action") + ", because " + each.get("because"));
        printList(
                "Eligible to become leader",
                response.get("candidates"),
                each -> each.get("name")
                        + (Boolean.TRUE.equals(each.get("eligible")) ? ": yes, " : ": no, ")
                        + each.get("because")
                        + (each.containsKey("slots") ? "; " + each.get("slots") : ""));
        return 0;
    }

    private void printList(String title, Object list, Function<Map<?, ?>, String> formatter) {
        if (list instanceof List<?> all && !all.isEmpty()) {
            terminal().println("");
            terminal().println(title);
            all.subList(Math.max(0, all.size() - MAX_ENTRIES), all.size()).stream()
                    .filter(Map.class::isInstance)
                    .forEach(each -> terminal().println("  " + formatter.apply((Map<?, ?>) each)));
        }
    }

    /** Queries the member that --member or --api-url names, else the leader, else any member that answers. */
    private Map<String, Object> explanation() throws CtlException {
        if (member.isPresent()) {
            return fetch(MemberSelection.api(cluster(name)
                    .state()
                    .member(member.get())
                    .orElseThrow(() ->
                            new CtlException("the cluster has no member " + member.get() + ": see 'regentctl list'"))));
        }
        Set<String> urls = new LinkedHashSet<>();
        CtlException failure = new CtlException("the cluster has no members");
        try {
            if (connector().apiUrl().isEmpty()) {
                cluster(name).state().leaderFirst().forEach(each -> each.api().ifPresent(urls::add));
            }
        } catch (CtlException dcsIsDown) {
            failure = dcsIsDown;
        }
        nearestAgent(name).ifPresent(urls::add);
        for (String url : urls) {
            try {
                return fetch(url);
            } catch (CtlException e) {
                failure = e;
            }
        }
        throw failure;
    }

    private Map<String, Object> fetch(String url) throws CtlException {
        return connector().api().regent(url, "explain", "name", MemberApi.SHORT_TIMEOUT);
    }

    private static String leadershipBasis(Map<String, Object> response) {
        return response.get("failsafe") instanceof Map<?, ?> failsafe && failsafe.containsKey("remaining_seconds")
                ? ", remains leader in failsafe mode"
                : ", holds the leader key";
    }
}
