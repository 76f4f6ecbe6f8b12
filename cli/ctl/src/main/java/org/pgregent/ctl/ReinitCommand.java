package org.pgregent.ctl;

import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.pgregent.core.cluster.Json;
import org.pgregent.ctl.client.ClusterState;
import org.pgregent.ctl.client.CtlException;
import org.pgregent.ctl.client.Member;
import org.pgregent.ctl.client.MemberApi;
import org.pgregent.ctl.client.MemberApi.Answer;
import org.pgregent.ctl.client.Roles;
import org.pgregent.host.net.FailureMessages;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

@Command(
        name = "reinit",
        description = {
            "Discard a standby's data directory and clone it again from another member."
                    + " The leader is never reinitialized.",
            "",
            "Use this if a standby can no longer replicate:"
                    + " it stays on an older timeline, or its state is 'start failed'."
        },
        footer = {"", "  regentctl reinit main node3 --wait"})
final class ReinitCommand extends CtlCommand {

    /** A member is briefly stopped between a clone and the start of PostgreSQL, and between two failed clones. */
    private static final int STOPPED_POLLS_MAX = 10;

    private static final Duration POLL_INTERVAL = Duration.ofSeconds(2);

    @Parameters(
            index = "0",
            paramLabel = "CLUSTER",
            description = "The cluster's name. It may be omitted before the name of a member.")
    private Optional<String> name = Optional.empty();

    @Parameters(index = "1..*", paramLabel = "MEMBER", arity = "0..*", description = "The standbys to reinitialize.")
    private List<String> members = new ArrayList<>();

    @Option(names = "--force", description = "Do not ask for confirmation, and cancel the member's running task.")
    private boolean force;

    @Option(
            names = "--from-leader",
            description = "Clone the leader with pg_basebackup, even if another source or method is configured.")
    private boolean fromLeader;

    @Option(names = "--wait", description = "Wait until PostgreSQL starts, and fail if it stays stopped.")
    private boolean wait;

    @Override
    int run() throws CtlException {
        name = clusterName(name, members);
        ClusterState state = MemberSelection.showCluster(terminal(), cluster(name));
        // The agent of a standby leader accepts the request only if it has diverged from the source.
        List<Member> replicas = state.members().stream()
                .filter(member -> Roles.replica.matches(member) || isDisconnectedStandbyLeader(member))
                .toList();
        List<Member> chosen = chosen(replicas);
        if (chosen.isEmpty()) {
            return 0;
        }
        if (!force
                && !terminal()
                        .confirm("Are you sure you want to reinitialize members " + MemberSelection.names(chosen)
                                + "?")) {
            throw new CtlException("Aborted reinitialize");
        }
        int exit = 0;
        List<Member> started = new ArrayList<>();
        for (Member member : chosen) {
            try {
                if (reinitialize(member)) {
                    started.add(member);
                }
            } catch (IOException e) {
                terminal()
                        .printError(
                                "Error: no answer from member " + member.name() + " (" + FailureMessages.of(e) + ")");
                exit = 1;
            }
        }
        if (wait && !started.isEmpty()) {
            await(started);
        }
        return exit;
    }

    /** Returns the standbys to reinitialize. If none is named, prompts for one unless --force is given. */
    private List<Member> chosen(List<Member> replicas) throws CtlException {
        if (!members.isEmpty()) {
            List<Member> named = replicas.stream()
                    .filter(member -> members.contains(member.name()))
                    .toList();
            if (named.isEmpty()) {
                throw new CtlException("No replica among provided members");
            }
            return named;
        }
        if (force) {
            return List.of();
        }
        String typed = terminal()
                .prompt(
                        "Which member do you want to reinitialize [" + MemberSelection.names(replicas) + "]?",
                        Optional.of(""));
        return List.of(replicas.stream()
                .filter(member -> member.name().equals(typed))
                .findFirst()
                .orElseThrow(() -> new CtlException(typed + " is not a member of cluster")));
    }

    private boolean reinitialize(Member member) throws IOException, CtlException {
        Answer answer = sendRequest(member, force);
        if (!answer.isOk()
                && !force
                && answer.body().endsWith(" already in progress")
                && terminal().confirm("Do you want to cancel it and reinitialize anyway?")) {
            answer = sendRequest(member, true);
        }
        return answer.isOk();
    }

    private Answer sendRequest(Member member, boolean cancelRunningTask) throws IOException, CtlException {
        Map<String, Object> body = new LinkedHashMap<>();
        body.put("force", cancelRunningTask);
        body.put("from_leader", fromLeader);
        Answer answer = connector()
                .api()
                .send("POST", MemberSelection.api(member) + "/reinitialize", Optional.of(body), MemberApi.LONG_TIMEOUT);
        terminal()
                .println(
                        answer.isOk()
                                ? "Success: reinitialize for member " + member.name()
                                : "Failed: reinitialize for member " + member.name() + ", " + answer.describe());
        return answer;
    }

    /** Waits until PostgreSQL has started on all these members. It does not check that they stream afterwards. */
    private void await(List<Member> started) throws CtlException {
        List<Member> waiting = new ArrayList<>(started);
        Map<Member, Integer> pollsWhileStopped = new HashMap<>();
        terminal().println("Waiting for reinitialize to complete on: " + MemberSelection.names(waiting));
        while (!waiting.isEmpty()) {
            terminal().sleep(POLL_INTERVAL);
            for (Member member : List.copyOf(waiting)) {
                Optional<Object> state = stateOf(member);
                if (state.filter(List.of("starting", "running")::contains).isPresent()) {
                    terminal().println("Reinitialize is completed on: " + member.name());
                    waiting.remove(member);
                    if (!waiting.isEmpty()) {
                        terminal()
                                .println("Waiting for reinitialize to complete on: " + MemberSelection.names(waiting));
                    }
                } else if (state.filter(now ->
                                        !List.of("stopping", "creating replica").contains(now))
                                .isPresent()
                        && pollsWhileStopped.merge(member, 1, Integer::sum) > STOPPED_POLLS_MAX) {
                    throw new CtlException(
                            "PostgreSQL has not started on " + member.name() + ", whose state is '" + state.get()
                                    + "'. The clone may have failed: see regentctl explain, and that member's log");
                }
            }
        }
    }

    /** Returns empty for an unreachable member, which may still be reinitializing. */
    private Optional<Object> stateOf(Member member) throws CtlException {
        try {
            return Json.object(connector()
                            .api()
                            .get(MemberSelection.api(member) + "/patroni")
                            .body())
                    .map(status -> status.get("state"));
        } catch (IOException unreachable) {
            return Optional.empty();
        }
    }

    private static boolean isDisconnectedStandbyLeader(Member member) {
        return member.role().equals("standby_leader") && !member.text("state").equals(Optional.of("streaming"));
    }
}
