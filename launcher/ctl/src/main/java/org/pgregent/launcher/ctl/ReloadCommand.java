package org.pgregent.launcher.ctl;

import java.io.IOException;
import java.util.List;
import java.util.Optional;
import org.pgregent.launcher.ctl.MemberApi.Answer;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;

/** Members read their own files again. */
@Command(
        name = "reload",
        description =
                "Tell members to read their own configuration files again. The cluster's configuration needs no reload.",
        footer = {"", "  regentctl reload main node1"})
final class ReloadCommand extends CtlCommand {

    @Mixin
    private Selection selection = new Selection();

    @Override
    int run() throws CtlException {
        Cluster cluster = cluster(Optional.of(selection.cluster));
        List<Member> chosen = selection.of(Selection.shown(terminal(), cluster, selection.cluster));
        selection.confirm(terminal(), "reload", chosen, "reload");
        long loopWait = LoopWait.of(cluster);
        int exit = 0;
        for (Member member : chosen) {
            String name = member.name();
            try {
                Answer answer = links().api()
                        .send("POST", Selection.api(member) + "/reload", Optional.empty(), MemberApi.QUICK);
                terminal()
                        .say(
                                switch (answer.status()) {
                                    case 200 -> "No changes to apply on member " + name;
                                    case 202 ->
                                        "Reload request received for member " + name + " and will be processed within "
                                                + loopWait + " seconds";
                                    default -> "Failed: reload for member " + name + ", " + answer.words();
                                });
            } catch (IOException e) {
                terminal().complain("Error: no answer from member " + name + " (" + Reasons.of(e) + ")");
                exit = 1;
            }
        }
        return exit;
    }
}
