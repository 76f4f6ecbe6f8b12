package org.pgregent.ctl;

import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.pgregent.core.cluster.Json;
import org.pgregent.ctl.client.ClusterState;
import org.pgregent.ctl.client.CtlException;
import org.pgregent.ctl.client.MemberApi;
import org.pgregent.host.net.FailureMessages;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

@Command(
        name = "logs",
        description = {
            "Show the end of a member's log: that of its agent, its PostgreSQL or its pooler.",
            "",
            "This needs the REST API's password, because logs can contain data. An agent keeps its last"
                    + " 1000 lines since its start; 'journalctl -u pgregent' on its machine has the earlier ones."
        },
        footer = {"", "  regentctl logs n2", "  regentctl logs n2 --postgres -f"})
final class LogsCommand extends CtlCommand {

    @Parameters(
            paramLabel = "[CLUSTER] MEMBER",
            arity = "1..2",
            hideParamSyntax = true,
            description = "The member, after the cluster's name if that is not the configured one.")
    private List<String> names = new ArrayList<>();

    @Option(names = "--postgres", description = "Show PostgreSQL's log.")
    private boolean postgres;

    @Option(names = "--pooler", description = "Show the log of the included PgBouncer.")
    private boolean pooler;

    @Option(
            names = {"-n", "--lines"},
            paramLabel = "N",
            description = "How many lines to show at most. Default: ${DEFAULT-VALUE}.")
    private int count = 50;

    @Option(
            names = {"-f", "--follow"},
            description = "Keep showing new lines, until Ctrl-C.")
    private boolean follow;

    @Override
    int run() throws CtlException {
        if (postgres && pooler) {
            throw new CtlException("--postgres and --pooler are mutually exclusive options");
        }
        String url = agent() + "/regent/logs?of=" + logName();
        String cursor = print(url, count);
        boolean failing = false;
        while (follow && !terminal().out().checkError()) {
            terminal().sleep(Duration.ofMillis(500));
            try {
                cursor = print(url + "&after=" + cursor, Integer.MAX_VALUE);
                failing = false;
            } catch (CtlException e) {
                if (!failing) {
                    terminal().printError(e.getMessage() + "; trying again");
                }
                failing = true;
            }
        }
        return 0;
    }

    private String logName() {
        if (postgres) {
            return "postgres";
        }
        return pooler ? "pooler" : "agent";
    }

    /** Returns the URL of the requested member's agent. For this node's own agent, the DCS is not needed. */
    private String agent() throws CtlException {
        String member = names.get(names.size() - 1);
        Optional<String> cluster = names.size() > 1 ? Optional.of(names.get(0)) : Optional.empty();
        Optional<String> nearest = nearestAgent(cluster);
        if (nearest.isPresent()
                && !overridesDcs()
                && connector().config().text("name").equals(Optional.of(member))) {
            return nearest.get();
        }
        ClusterState state = lastKnownState(cluster);
        return MemberSelection.api(state.member(member)
                .orElseThrow(() ->
                        new CtlException(member + " is not among the members (" + MemberSelection.names(state.members())
                                + "): if it is absent, run this command or 'journalctl -u pgregent' on its machine")));
    }

    /** Fetches log lines and prints the last {@code most}. Returns the cursor at which the next request continues. */
    private String print(String url, int most) throws CtlException {
        try {
            MemberApi.Answer answer = connector().api().get(url);
            Map<String, Object> log = Json.object(answer.body()).orElse(Map.of());
            if (!(log.get("lines") instanceof List<?> lines) || log.containsKey("error")) {
                throw new CtlException(String.valueOf(log.getOrDefault("error", describeRefusal(answer))));
            }
            lines.stream().skip(Math.max(0, lines.size() - most)).forEach(line -> terminal()
                    .println(String.valueOf(line)));
            return String.valueOf(log.get("cursor"));
        } catch (IOException e) {
            throw new CtlException("the agent does not answer: " + FailureMessages.of(e));
        }
    }

    private static String describeRefusal(MemberApi.Answer answer) {
        if (answer.isOk()) {
            return "that member runs Patroni, which does not serve its logs";
        }
        String remedy = answer.status() == 401 ? ": use a configuration file with restapi.authentication" : "";
        return "the log was refused, " + answer.describe() + remedy;
    }
}
