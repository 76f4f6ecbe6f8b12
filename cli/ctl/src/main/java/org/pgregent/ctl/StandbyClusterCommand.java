package org.pgregent.ctl;

import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.pgregent.core.cluster.Json;
import org.pgregent.core.model.DynamicConfig;
import org.pgregent.core.model.DynamicPatch;
import org.pgregent.ctl.client.Cluster;
import org.pgregent.ctl.client.ClusterState;
import org.pgregent.ctl.client.CtlException;
import org.pgregent.ctl.client.Member;
import org.pgregent.ctl.client.MemberApi;
import org.pgregent.ctl.client.MemberApi.Answer;
import org.pgregent.ctl.console.Format;
import org.pgregent.ctl.console.MemberTable;
import org.pgregent.host.net.FailureMessages;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/** The common logic of demote-cluster and promote-cluster, which turn a cluster into a standby cluster and back. */
abstract class StandbyClusterCommand extends CtlCommand {

    private final String verb;
    private final String noun;
    private final String leaderAfter;

    @Parameters(paramLabel = "CLUSTER", arity = "0..1", description = CLUSTER)
    private Optional<String> name = Optional.empty();

    @Option(names = "--force", description = "Do not ask for confirmation.")
    private boolean force;

    /** @param leaderAfter the role that the leader has once the command has completed */
    StandbyClusterCommand(String verb, String noun, String leaderAfter) {
        this.verb = verb;
        this.noun = noun;
        this.leaderAfter = leaderAfter;
    }

    abstract Map<String, Object> change() throws CtlException;

    /** Returns what the user should know before confirming. */
    List<String> warnings(Member leader) throws CtlException {
        return List.of();
    }

    @Override
    final int run() throws CtlException {
        // This call only validates the options, so that mistakes are reported before the DCS is read.
        change();
        Cluster cluster = cluster(name);
        ClusterState state = cluster.state();
        Member leader = state.leader()
                .orElseThrow(() -> new CtlException("Cluster has no leader, " + noun + " is not possible"));
        if (leader.role().equals(leaderAfter)) {
            throw new CtlException("Cluster is already in the required state");
        }
        terminal().println("Current cluster topology");
        terminal().println(new MemberTable(state).list(Format.pretty, false));
        if (!force) {
            warnings(leader).forEach(warning -> terminal().printError("Warning: " + warning));
        }
        if (!force && !terminal().confirm("Are you sure you want to " + verb + " " + state.scope() + " cluster?")) {
            throw new CtlException("Aborted cluster " + noun);
        }
        sendPatch(cluster, leader, change(), "Failed to " + verb + " " + state.scope() + " cluster: ");
        if (state.paused()) {
            terminal().printError("Warning: the cluster is paused, so the " + noun + " waits for 'regentctl resume'");
        }
        awaitCompletion(cluster);
        terminal().println(new MemberTable(cluster.state()).list(Format.pretty, false));
        return 0;
    }

    private void sendPatch(Cluster cluster, Member leader, Map<String, Object> change, String errorPrefix)
            throws CtlException {
        String url = MemberSelection.api(leader);
        try {
            Answer answer =
                    connector().api().send("PATCH", url + "/config", Optional.of(change), MemberApi.SHORT_TIMEOUT);
            if (!answer.isOk() && !(answer.body().contains("requires authentication") && patchInDcs(cluster, change))) {
                // The message prefix is repeated on purpose, because patronictl also prints it twice.
                throw new CtlException(errorPrefix + errorPrefix + "/config PATCH " + answer.describe());
            }
        } catch (IOException e) {
            throw new CtlException(errorPrefix + FailureMessages.of(e));
        }
    }

    /** Writes the change to the DCS, because an agent accepts a restore_command only with authentication. */
    private boolean patchInDcs(Cluster cluster, Map<String, Object> change) throws CtlException {
        Optional<Cluster.SharedConfig> before = connector().apiUrl().isPresent() ? Optional.empty() : cluster.config();
        return before.isPresent()
                && cluster.updateConfig(
                        before.get(),
                        DynamicPatch.applied(new DynamicConfig(before.get().document()), change)
                                .document());
    }

    /** Returns the role that the leader really has. The one in the member list follows from the configuration alone. */
    private String reportedRole(Member leader) throws CtlException {
        try {
            return Json.object(connector()
                            .api()
                            .get(MemberSelection.api(leader) + "/patroni")
                            .body())
                    .map(status -> String.valueOf(status.get("role")))
                    .orElse("unknown");
        } catch (IOException e) {
            return "unknown (" + FailureMessages.of(e) + ")";
        }
    }

    private void awaitCompletion(Cluster cluster) throws CtlException {
        String last = "";
        while (true) {
            terminal().sleep(Duration.ofSeconds(1));
            ClusterState now = cluster.state();
            String role = now.leader().isPresent() ? reportedRole(now.leader().get()) : "None";
            String state = now.leader().flatMap(member -> member.text("state")).orElse("None");
            if (role.equals(leaderAfter.equals("leader") ? "primary" : leaderAfter)
                    && List.of("running", "streaming", "in archive recovery").contains(state)) {
                terminal().printTimestamped("cluster is successfully " + verb + "d");
                return;
            }
            terminal()
                    .printTimestamped("cluster is unlocked: " + (now.leader().isPresent() ? "False" : "True")
                            + ", leader role: "
                            + role + ", leader state: " + state
                            + (last.isEmpty() || last.equals(state) ? "" : ", previous leader state: '" + last + "'"));
            last = state;
        }
    }
}
