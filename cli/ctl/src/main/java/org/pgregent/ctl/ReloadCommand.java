package org.pgregent.ctl;

import java.io.IOException;
import java.util.List;
import java.util.Optional;
import org.pgregent.ctl.client.Cluster;
import org.pgregent.ctl.client.CtlException;
import org.pgregent.ctl.client.LoopWait;
import org.pgregent.ctl.client.Member;
import org.pgregent.ctl.client.MemberApi;
import org.pgregent.ctl.client.MemberApi.Answer;
import org.pgregent.host.net.FailureMessages;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;

@Command(
        name = "reload",
        description = "Make members reload their local configuration files."
                + " Changes to the dynamic configuration need no reload.",
        footer = {"", "  regentctl reload main node1"})
final class ReloadCommand extends CtlCommand {

    @Mixin
    private MemberSelection selection = new MemberSelection();

    @Override
    int run() throws CtlException {
        Cluster cluster = cluster(clusterName(selection.cluster, selection.members));
        List<Member> chosen = selection.select(MemberSelection.showCluster(terminal(), cluster));
        selection.confirm(terminal(), "reload", chosen, "reload");
        long loopWait = LoopWait.of(cluster);
        int exit = 0;
        for (Member member : chosen) {
            String name = member.name();
            try {
                Answer answer = connector()
                        .api()
                        .send(
                                "POST",
                                MemberSelection.api(member) + "/reload",
                                Optional.empty(),
                                MemberApi.SHORT_TIMEOUT);
                terminal()
                        .println(
                                switch (answer.status()) {
                                    case 200 -> "No changes to apply on member " + name;
                                    case 202 ->
                                        "Reload request received for member " + name + " and will be processed within "
                                                + loopWait + " seconds";
                                    default -> "Failed: reload for member " + name + ", " + answer.describe();
                                });
            } catch (IOException e) {
                terminal().printError("Error: no answer from member " + name + " (" + FailureMessages.of(e) + ")");
                exit = 1;
            }
        }
        return exit;
    }
}
