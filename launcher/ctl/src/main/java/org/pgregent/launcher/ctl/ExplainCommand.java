package org.pgregent.launcher.ctl;

import java.io.IOException;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.function.Function;
import org.pgregent.core.cluster.Json;
import org.pgregent.launcher.ctl.client.CtlException;
import org.pgregent.launcher.ctl.client.FailureMessages;
import org.pgregent.launcher.ctl.client.Member;
import org.pgregent.launcher.ctl.client.MemberApi.Answer;
import org.pgregent.launcher.ctl.client.MemberLookup;
import org.pgregent.launcher.ctl.console.Yamls;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

@Command(
        name = "explain",
        description = {
            "Show the latest decision of a member's agent and the reason for it. Queries the leader by default.",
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
        String url = url();
        Map<String, Object> response = fetchExplanation(url);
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

    /** Returns the API URL of the member to query: the one named by --member, else --api-url, else the leader. */
    private String url() throws CtlException {
        Optional<String> api = connector().apiUrl();
        if (api.isPresent() && member.isEmpty()) {
            return api.get().replaceFirst("/(patroni/?)?$", "");
        }
        Member found = MemberLookup.find(cluster(name).state(), Optional.empty(), member)
                .orElseThrow(() -> new CtlException(
                        member.isPresent()
                                ? "the cluster has no member " + member.get() + ": see 'regentctl list'"
                                : "the cluster has no leader: specify a member with -m"));
        return MemberSelection.api(found);
    }

    private Map<String, Object> fetchExplanation(String url) throws CtlException {
        try {
            Answer response = connector().api().get(url + "/regent/explain");
            return Json.object(response.body())
                    .filter(document -> response.isOk() && document.containsKey("name"))
                    .orElseThrow(
                            () -> new CtlException(
                                    url + " did not return an explanation, " + response.describe()
                                            + ": either it runs Patroni, or it accepts this request only from its own host or with the REST API credentials"));
        } catch (IOException e) {
            throw new CtlException(url + " is not reachable: " + FailureMessages.of(e));
        }
    }

    private static String leadershipBasis(Map<String, Object> response) {
        return response.get("failsafe") instanceof Map<?, ?> failsafe && failsafe.containsKey("remaining_seconds")
                ? ", remains leader in failsafe mode"
                : ", holds the leader key";
    }
}
