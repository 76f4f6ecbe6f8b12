package org.pgregent.ctl;

import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import org.pgregent.core.model.FailoverRequest;
import org.pgregent.ctl.client.Cluster;
import org.pgregent.ctl.client.ClusterState;
import org.pgregent.ctl.client.CtlException;
import org.pgregent.ctl.client.Member;
import org.pgregent.ctl.client.MemberApi;
import org.pgregent.ctl.client.MemberApi.Answer;
import org.pgregent.ctl.client.Roles;
import org.pgregent.host.net.FailureMessages;
import picocli.CommandLine.Command;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Option;
import picocli.CommandLine.ParameterException;
import picocli.CommandLine.Parameters;
import picocli.CommandLine.Spec;

@Command(
        name = "flush",
        customSynopsis = "regentctl flush [OPTIONS] CLUSTER [MEMBER...] restart|switchover",
        description = "Cancel a scheduled restart or switchover.",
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
    private List<String> arguments = new ArrayList<>();

    @Option(
            names = {"-r", "--role"},
            paramLabel = "ROLE",
            description = "Only members with this role: ${COMPLETION-CANDIDATES}")
    private Roles role = Roles.any;

    @Option(names = "--force", description = "Do not ask for confirmation.")
    private boolean force;

    @Override
    int run() throws CtlException {
        String what = arguments.get(arguments.size() - 1);
        return switch (what) {
            case "restart" -> cancelRestarts(arguments.subList(0, arguments.size() - 1));
            case "switchover" -> cancelSwitchover();
            default ->
                throw new ParameterException(
                        spec.commandLine(),
                        "Invalid value for 'restart|switchover': '" + what
                                + "' is not one of 'restart', 'switchover'.");
        };
    }

    private int cancelRestarts(List<String> members) throws CtlException {
        MemberSelection selection = new MemberSelection();
        selection.members = members;
        selection.role = role;
        selection.force = force;
        List<Member> chosen = selection.select(MemberSelection.showCluster(terminal(), cluster(Optional.of(name))));
        selection.confirm(terminal(), "flush", chosen, "flush");
        int exit = 0;
        for (Member member : chosen) {
            if (member.map("scheduled_restart").isEmpty()) {
                terminal().println("No scheduled restart for member " + member.name());
                continue;
            }
            try {
                Answer answer = connector()
                        .api()
                        .send(
                                "DELETE",
                                MemberSelection.api(member) + "/restart",
                                Optional.empty(),
                                MemberApi.SHORT_TIMEOUT);
                terminal()
                        .println(
                                answer.isOk()
                                        ? "Success: flush scheduled restart for member " + member.name()
                                        : "Failed: flush scheduled restart for member " + member.name() + ", "
                                                + answer.describe());
            } catch (IOException e) {
                terminal()
                        .printError(
                                "Error: no answer from member " + member.name() + " (" + FailureMessages.of(e) + ")");
                exit = 1;
            }
        }
        return exit;
    }

    private int cancelSwitchover() throws CtlException {
        Cluster cluster = cluster(Optional.of(name));
        ClusterState state = cluster.state();
        if (state.planned().isEmpty()) {
            terminal().println("No pending scheduled switchover");
            return 0;
        }
        for (Member member : state.leaderFirst()) {
            try {
                Answer answer = connector()
                        .api()
                        .send(
                                "DELETE",
                                MemberSelection.api(member) + "/switchover",
                                Optional.empty(),
                                MemberApi.SHORT_TIMEOUT);
                if (answer.isOk() || answer.status() == 404) {
                    terminal().println(answer.isOk() ? "Success: " + answer.body() : "Failed: " + answer.body());
                    return 0;
                }
                terminal()
                        .println("Failed: member=" + member.name() + ", status_code=" + answer.status() + ", ("
                                + answer.body() + ")");
            } catch (IOException e) {
                terminal().printError("Member " + member.name() + " is not accessible: " + FailureMessages.of(e));
            }
        }
        terminal().printTimestamped("Could not find any accessible member of cluster " + state.scope());
        cluster.writeFailoverKey(FailoverRequest.NONE);
        return 0;
    }
}
