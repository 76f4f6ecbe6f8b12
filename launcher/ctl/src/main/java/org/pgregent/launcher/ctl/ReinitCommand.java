package org.pgregent.launcher.ctl;

import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.pgregent.core.cluster.Json;
import org.pgregent.launcher.ctl.MemberApi.Answer;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/** A replica from scratch. */
@Command(
        name = "reinit",
        description = {
            "Throw a replica's data away and copy it anew from another member. The leader is never touched.",
            "",
            "For a replica that cannot follow any more: its timeline stays behind, or list shows start failed."
        },
        footer = {"", "  regentctl reinit main node3 --wait"})
final class ReinitCommand extends CtlCommand {

    private static final Duration LOOK = Duration.ofSeconds(2);

    @Parameters(index = "0", paramLabel = "CLUSTER", description = "The cluster's name.")
    private String name;

    @Parameters(index = "1..*", paramLabel = "MEMBER", arity = "0..*", description = "Which replicas.")
    private List<String> members = new ArrayList<>();

    @Option(names = "--force", description = "Do not ask for confirmation, and cancel the member's running task.")
    private boolean force;

    @Option(names = "--from-leader", description = "Copy from the leader, whatever else is configured.")
    private boolean fromLeader;

    @Option(names = "--wait", description = "Return when the copies are made.")
    private boolean wait;

    @Override
    int run() throws CtlException {
        ClusterState state = Selection.shown(terminal(), cluster(Optional.of(name)), name);
        List<Member> replicas =
                state.members().stream().filter(Roles.replica::covers).toList();
        List<Member> chosen = chosen(replicas);
        if (chosen.isEmpty()) {
            return 0;
        }
        if (!force
                && !terminal()
                        .confirm("Are you sure you want to reinitialize members " + Selection.names(chosen) + "?")) {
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
                terminal().complain("Error: no answer from member " + member.name() + " (" + Reasons.of(e) + ")");
                exit = 1;
            }
        }
        if (wait && !started.isEmpty()) {
            await(started);
        }
        return exit;
    }

    /** Without names one is asked for; a script that names none means none. */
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
                .ask("Which member do you want to reinitialize [" + Selection.names(replicas) + "]?", Optional.of(""));
        return List.of(replicas.stream()
                .filter(member -> member.name().equals(typed))
                .findFirst()
                .orElseThrow(() -> new CtlException(typed + " is not a member of cluster")));
    }

    /** True if the member has begun. */
    private boolean reinitialize(Member member) throws IOException, CtlException {
        Answer answer = order(member, force);
        if (!answer.isOk()
                && !force
                && answer.body().endsWith(" already in progress")
                && terminal().confirm("Do you want to cancel it and reinitialize anyway?")) {
            answer = order(member, true);
        }
        return answer.isOk();
    }

    private Answer order(Member member, boolean now) throws IOException, CtlException {
        Map<String, Object> body = new LinkedHashMap<>();
        body.put("force", now);
        body.put("from_leader", fromLeader);
        Answer answer = links().api()
                .send("POST", Selection.api(member) + "/reinitialize", Optional.of(body), MemberApi.PATIENT);
        terminal()
                .say(
                        answer.isOk()
                                ? "Success: reinitialize for member " + member.name()
                                : "Failed: reinitialize for member " + member.name() + ", " + answer.words());
        return answer;
    }

    /** Until none of them is being copied any more; whether it follows then is for list to tell. */
    private void await(List<Member> started) throws CtlException {
        List<Member> waiting = new ArrayList<>(started);
        terminal().say("Waiting for reinitialize to complete on: " + Selection.names(waiting));
        while (!waiting.isEmpty()) {
            terminal().pause(LOOK);
            for (Member member : List.copyOf(waiting)) {
                if (isDone(member)) {
                    terminal().say("Reinitialize is completed on: " + member.name());
                    waiting.remove(member);
                    if (!waiting.isEmpty()) {
                        terminal().say("Waiting for reinitialize to complete on: " + Selection.names(waiting));
                    }
                }
            }
        }
    }

    /** A member that does not answer may still be reinitializing. */
    private boolean isDone(Member member) throws CtlException {
        try {
            return Json.object(links().api()
                            .get(Selection.api(member) + "/patroni")
                            .body())
                    .filter(status -> !"creating replica".equals(status.get("state")))
                    .isPresent();
        } catch (IOException silent) {
            return false;
        }
    }
}
