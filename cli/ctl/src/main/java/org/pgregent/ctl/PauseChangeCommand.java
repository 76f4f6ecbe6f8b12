package org.pgregent.ctl;

import java.io.IOException;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.pgregent.core.model.AgentRestart;
import org.pgregent.core.model.DynamicConfig;
import org.pgregent.ctl.client.Cluster;
import org.pgregent.ctl.client.ClusterState;
import org.pgregent.ctl.client.CtlException;
import org.pgregent.ctl.client.LoopWait;
import org.pgregent.ctl.client.Member;
import org.pgregent.ctl.client.MemberApi;
import org.pgregent.ctl.client.MemberApi.Answer;
import org.pgregent.host.Deadline;
import org.pgregent.host.net.FailureMessages;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/** Turns maintenance mode (pause) on or off through the first reachable member. */
abstract class PauseChangeCommand extends CtlCommand {

    private final boolean pause;

    @Parameters(paramLabel = "CLUSTER", arity = "0..1", description = CLUSTER)
    private Optional<String> name = Optional.empty();

    @Option(names = "--wait", description = "Wait until all members have applied the change.")
    private boolean wait;

    PauseChangeCommand(boolean pause) {
        this.pause = pause;
    }

    @Override
    final int run() throws CtlException {
        Cluster cluster = cluster(name);
        ClusterState state = cluster.state();
        boolean takesPauseOver = pause && state.paused() && AgentRestart.ownsPause(configOf(cluster));
        if (state.paused() == pause && !takesPauseOver) {
            throw new CtlException(pause ? "Cluster is already paused" : "Cluster is not paused");
        }
        Map<String, Object> change = new HashMap<>();
        if (acceptsPrimaryWithoutAgent(state)
                && AgentRestart.in(configOf(cluster)).isPresent()) {
            change.putAll(AgentRestart.end());
        }
        change.put("pause", pause ? true : null);
        Answer answer = patchFirstReachable(state, change);
        if (!answer.isOk()) {
            terminal().println("Failed: " + (pause ? "pause" : "resume") + " cluster management " + answer.describe());
            return 0;
        }
        if (wait) {
            terminal()
                    .println("'" + (pause ? "pause" : "resume")
                            + "' request sent, waiting until it is recognized by all nodes");
            awaitPauseState(cluster);
        }
        terminal().println("Success: cluster management is " + (pause ? "paused" : "resumed"));
        return 0;
    }

    private static DynamicConfig configOf(Cluster cluster) throws CtlException {
        return new DynamicConfig(
                cluster.config().map(Cluster.SharedConfig::document).orElse(Map.of()));
    }

    /** Subclasses override this to ask the operator for confirmation before anything is changed. */
    boolean acceptsPrimaryWithoutAgent(ClusterState state) throws CtlException {
        return false;
    }

    private Answer patchFirstReachable(ClusterState state, Map<String, Object> change) throws CtlException {
        for (Member member : state.leaderFirst()) {
            if (member.api().isPresent()) {
                try {
                    return connector()
                            .api()
                            .send(
                                    "PATCH",
                                    member.api().get() + "/config",
                                    Optional.of(change),
                                    MemberApi.SHORT_TIMEOUT);
                } catch (IOException e) {
                    terminal().printError("Member " + member.name() + " is not accessible: " + FailureMessages.of(e));
                }
            }
        }
        throw new CtlException("Can not find accessible cluster member");
    }

    /** Waits until all members report the new pause state, for at most one HA cycle (loop_wait + 1 s). */
    private void awaitPauseState(Cluster cluster) throws CtlException {
        long seconds = LoopWait.of(cluster) + 1;
        Deadline deadline = Deadline.in(Duration.ofSeconds(seconds));
        List<String> unaware = cluster.membersUnawareOfPause(pause);
        while (!unaware.isEmpty() && !deadline.hasPassed()) {
            terminal().sleep(Duration.ofMillis(250));
            unaware = cluster.membersUnawareOfPause(pause);
        }
        if (!unaware.isEmpty()) {
            terminal()
                    .printError(String.join(", ", unaware) + " members didn't recognized pause state after " + seconds
                            + " seconds");
        }
    }
}
