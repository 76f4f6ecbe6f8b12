package org.pgregent.launcher.ctl;

import java.io.IOException;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.function.Function;
import org.pgregent.core.cluster.Json;
import org.pgregent.launcher.ctl.MemberApi.Answer;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/** Why a member does what it does. */
@Command(
        name = "explain",
        description = {
            "Ask a member of pgregent what it decided last, and why; the leader, unless another is named.",
            "",
            "Agents of Patroni do not answer this: read their log."
        },
        footer = {
            "",
            "  regentctl explain                                   why the leader leads",
            "  regentctl explain -m node2                          why that one does not",
            "  regentctl --api-url http://10.0.0.2:8008 explain    that member itself, also when the store is away"
        })
final class ExplainCommand extends CtlCommand {

    private static final Set<String> TOLD =
            Set.of("name", "role", "state", "leads", "decision", "candidates", "changes");

    /** There is no table of it. */
    private enum Data {
        json,
        yaml,
        yml
    }

    /** Of a list; the whole is in the answer for programs. */
    private static final int MOST = 10;

    @Parameters(paramLabel = "CLUSTER", arity = "0..1", description = CLUSTER)
    private Optional<String> name = Optional.empty();

    @Option(
            names = {"-m", "--member"},
            paramLabel = "MEMBER",
            description = "This member.")
    private Optional<String> member = Optional.empty();

    @Option(
            names = {"-f", "--format"},
            paramLabel = "FORMAT",
            description = "json or yaml: the whole answer, for programs.")
    private Optional<Data> format = Optional.empty();

    @Override
    int run() throws CtlException {
        String url = url();
        Map<String, Object> answer = ask(url);
        if (format.isPresent()) {
            terminal()
                    .say(
                            format.get() == Data.json
                                    ? Json.spaced(answer)
                                    : Yamls.block(answer).stripTrailing());
            return 0;
        }
        terminal()
                .say(answer.get("name") + ": " + answer.get("role") + ", " + answer.get("state")
                        + (Boolean.TRUE.equals(answer.get("leads")) ? byWhat(answer) : ""));
        if (answer.get("decision") instanceof Map<?, ?> decision) {
            terminal().say("  " + decision.get("action") + ", because " + decision.get("because"));
            terminal().say("  decided at " + decision.get("at") + " by the rule " + decision.get("rule"));
        }
        Map<String, Object> rest = new LinkedHashMap<>(answer);
        rest.keySet().removeAll(TOLD);
        if (!rest.isEmpty()) {
            terminal().say("");
            terminal().say(Yamls.block(rest).stripTrailing());
        }
        lines(
                "What it did before",
                answer.get("changes"),
                each -> each.get("at") + " " + each.get("action") + ", because " + each.get("because"));
        lines(
                "Who could lead",
                answer.get("candidates"),
                each -> each.get("name")
                        + (Boolean.TRUE.equals(each.get("eligible")) ? ": yes, " : ": no, ")
                        + each.get("because"));
        return 0;
    }

    private void lines(String title, Object list, Function<Map<?, ?>, String> words) {
        if (list instanceof List<?> all && !all.isEmpty()) {
            terminal().say("");
            terminal().say(title);
            all.subList(Math.max(0, all.size() - MOST), all.size()).stream()
                    .filter(Map.class::isInstance)
                    .forEach(each -> terminal().say("  " + words.apply((Map<?, ?>) each)));
        }
    }

    /** Without a name the member at {@code --api-url} is meant: it may be the only one that answers. */
    private String url() throws CtlException {
        Optional<String> api = links().apiUrl();
        if (api.isPresent() && member.isEmpty()) {
            return api.get().replaceFirst("/(patroni/?)?$", "");
        }
        Member found = Choice.one(cluster(name).state(), Optional.empty(), member)
                .orElseThrow(() -> new CtlException(
                        member.isPresent()
                                ? "there is no member " + member.get() + ": see list"
                                : "no node leads: name a member with -m"));
        return Selection.api(found);
    }

    private Map<String, Object> ask(String url) throws CtlException {
        try {
            Answer answer = links().api().get(url + "/regent/explain");
            return Json.object(answer.body())
                    .filter(document -> answer.isOk() && document.containsKey("name"))
                    .orElseThrow(
                            () -> new CtlException(
                                    url + " does not explain itself, " + answer.words()
                                            + ": it is an agent of Patroni, or only answers its own host and callers with the password"));
        } catch (IOException e) {
            throw new CtlException(url + " does not answer: " + Reasons.of(e));
        }
    }

    private static String byWhat(Map<String, Object> answer) {
        return answer.get("failsafe") instanceof Map<?, ?> failsafe && failsafe.containsKey("remaining_seconds")
                ? ", leads in failsafe mode"
                : ", holds the leader key";
    }
}
