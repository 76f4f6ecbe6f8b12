package org.pgregent.launcher.ctl;

import java.io.IOException;
import java.time.Duration;
import java.util.Map;
import java.util.Optional;
import org.pgregent.core.cluster.Json;
import org.pgregent.launcher.ctl.MemberApi.Answer;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/** Makes a cluster follow another one, or stand on its own again: the same dialogue both ways. */
abstract class StandbyCommand extends CtlCommand {

    private final String verb;
    private final String noun;
    private final String leaderAfter;

    @Parameters(paramLabel = "CLUSTER", arity = "0..1", description = CLUSTER)
    private Optional<String> name = Optional.empty();

    @Option(names = "--force", description = "Ask nothing.")
    private boolean force;

    /** @param leaderAfter the leader's role when it is done */
    StandbyCommand(String verb, String noun, String leaderAfter) {
        this.verb = verb;
        this.noun = noun;
        this.leaderAfter = leaderAfter;
    }

    /** The change of the shared configuration. */
    abstract Map<String, Object> change() throws CtlException;

    @Override
    final int run() throws CtlException {
        Map<String, Object> change = change();
        Cluster cluster = cluster(name);
        ClusterState state = cluster.state();
        Member leader = state.leader()
                .orElseThrow(() -> new CtlException("Cluster has no leader, " + noun + " is not possible"));
        if (leader.role().equals(leaderAfter)) {
            throw new CtlException("Cluster is already in the required state");
        }
        terminal().say("Current cluster topology");
        terminal().say(new MemberTable(state).list(Format.pretty, false));
        if (!force && !terminal().confirm("Are you sure you want to " + verb + " " + state.scope() + " cluster?")) {
            throw new CtlException("Aborted cluster " + noun);
        }
        order(leader, change, "Failed to " + verb + " " + state.scope() + " cluster: ");
        follow(cluster);
        terminal().say(new MemberTable(cluster.state()).list(Format.pretty, false));
        return 0;
    }

    private void order(Member leader, Map<String, Object> change, String failed) throws CtlException {
        String url = Selection.api(leader);
        try {
            refuseOurOwn(url);
            Answer answer = links().api().send("PATCH", url + "/config", Optional.of(change), MemberApi.QUICK);
            if (!answer.isOk()) {
                // Twice, as scripts know it.
                throw new CtlException(failed + failed + "/config PATCH " + answer.words());
            }
        } catch (IOException e) {
            throw new CtlException(failed + Reasons.of(e));
        }
    }

    /** They cannot lead such a cluster yet, and would leave it without a leader rather than guess. */
    private void refuseOurOwn(String url) throws IOException, CtlException {
        Answer answer = links().api().get(url + "/regent/explain");
        boolean ours = answer.isOk()
                && Json.object(answer.body())
                        .filter(document -> document.containsKey("changes"))
                        .isPresent();
        if (ours || answer.status() == 403) {
            throw new CtlException("agents of pgregent cannot run a standby cluster yet: nothing was changed");
        }
    }

    private void follow(Cluster cluster) throws CtlException {
        String last = "";
        while (true) {
            terminal().pause(Duration.ofSeconds(1));
            ClusterState now = cluster.state();
            String role = now.leader().map(Member::role).orElse("None");
            String state = now.leader().flatMap(member -> member.text("state")).orElse("None");
            if (role.equals(leaderAfter) && (state.equals("running") || state.equals("streaming"))) {
                terminal().sayWhen("cluster is successfully " + verb + "d");
                return;
            }
            terminal()
                    .sayWhen("cluster is unlocked: " + (now.leader().isPresent() ? "False" : "True") + ", leader role: "
                            + role + ", leader state: " + state
                            + (last.isEmpty() || last.equals(state) ? "" : ", previous leader state: '" + last + "'"));
            last = state;
        }
    }
}
