package org.pgregent.launcher.ctl;

import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import org.pgregent.core.model.FailoverRequest;
import org.pgregent.launcher.ctl.MemberApi.Answer;
import picocli.CommandLine.Command;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Option;
import picocli.CommandLine.ParameterException;
import picocli.CommandLine.Parameters;
import picocli.CommandLine.Spec;

/** Calls off what was scheduled. */
@Command(
        name = "flush",
        customSynopsis = "regentctl flush [OPTIONS] CLUSTER [MEMBER...] restart|switchover",
        description = "Call off a scheduled restart or switchover.",
        footer = {"", "  regentctl flush main switchover", "  regentctl flush main node1 restart"})
final class FlushCommand extends CtlCommand {

    @Spec
    private CommandSpec spec;

    @Parameters(index = "0", paramLabel = "CLUSTER", description = "The cluster's name.")
    private String name;

    @Parameters(
            index = "1..*",
            paramLabel = "MEMBER... restart|switchover",
            arity = "1..*",
            description = "The members (default: all), then what to cancel: restart or switchover.")
    private List<String> words = new ArrayList<>();

    @Option(
            names = {"-r", "--role"},
            paramLabel = "ROLE",
            description = "Only members with this role: ${COMPLETION-CANDIDATES}")
    private Roles role = Roles.any;

    @Option(names = "--force", description = "Ask nothing.")
    private boolean force;

    @Override
    int run() throws CtlException {
        String what = words.get(words.size() - 1);
        return switch (what) {
            case "restart" -> restarts(words.subList(0, words.size() - 1));
            case "switchover" -> switchover();
            default ->
                throw new ParameterException(
                        spec.commandLine(),
                        "Invalid value for 'restart|switchover': '" + what
                                + "' is not one of 'restart', 'switchover'.");
        };
    }

    private int restarts(List<String> members) throws CtlException {
        Selection selection = new Selection();
        selection.members = members;
        selection.role = role;
        selection.force = force;
        List<Member> chosen = selection.of(Selection.shown(terminal(), cluster(Optional.of(name)), name));
        selection.confirm(terminal(), "flush", chosen, "flush");
        int exit = 0;
        for (Member member : chosen) {
            if (member.map("scheduled_restart").isEmpty()) {
                terminal().say("No scheduled restart for member " + member.name());
                continue;
            }
            try {
                Answer answer = links().api()
                        .send("DELETE", Selection.api(member) + "/restart", Optional.empty(), MemberApi.QUICK);
                terminal()
                        .say(
                                answer.isOk()
                                        ? "Success: flush scheduled restart for member " + member.name()
                                        : "Failed: flush scheduled restart for member " + member.name() + ", "
                                                + answer.words());
            } catch (IOException e) {
                terminal().complain("Error: no answer from member " + member.name() + " (" + Reasons.of(e) + ")");
                exit = 1;
            }
        }
        return exit;
    }

    private int switchover() throws CtlException {
        Cluster cluster = cluster(Optional.of(name));
        ClusterState state = cluster.state();
        if (state.planned().isEmpty()) {
            terminal().say("No pending scheduled switchover");
            return 0;
        }
        for (Member member : state.leaderFirst()) {
            try {
                Answer answer = links().api()
                        .send("DELETE", Selection.api(member) + "/switchover", Optional.empty(), MemberApi.QUICK);
                if (answer.isOk() || answer.status() == 404) {
                    terminal().say(answer.isOk() ? "Success: " + answer.body() : "Failed: " + answer.body());
                    return 0;
                }
                terminal()
                        .say("Failed: member=" + member.name() + ", status_code=" + answer.status() + ", ("
                                + answer.body() + ")");
            } catch (IOException e) {
                terminal().complain("Member " + member.name() + " is not accessible: " + Reasons.of(e));
            }
        }
        terminal().sayWhen("Could not find any accessible member of cluster " + state.scope());
        cluster.order(FailoverRequest.NONE);
        return 0;
    }
}
