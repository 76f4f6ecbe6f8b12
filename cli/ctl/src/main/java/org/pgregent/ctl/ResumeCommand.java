package org.pgregent.ctl;

import java.io.IOException;
import java.util.Optional;
import org.pgregent.ctl.client.ClusterState;
import org.pgregent.ctl.client.CtlException;
import org.pgregent.ctl.client.Member;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;

@Command(
        name = "resume",
        description = "Leave maintenance mode: the agents manage PostgreSQL again.",
        footer = {
            "",
            "Check the cluster first: a manually stopped server will be started, and a diverged server will be rewound."
        })
final class ResumeCommand extends PauseChangeCommand {

    @Option(names = "--force", description = "Do not ask if the primary has no agent.")
    private boolean force;

    ResumeCommand() {
        super(false);
    }

    /**
     * Asks for confirmation if a primary may be running without its agent, which maintenance mode allows. After the
     * resume, a standby could be promoted while nothing stops that primary.
     */
    @Override
    boolean acceptsPrimaryWithoutAgent(ClusterState state) throws CtlException {
        Optional<Member> leader = state.leader();
        boolean unattended = leader.isPresent()
                ? !answers(leader.get())
                : state.members().stream()
                        .anyMatch(member -> member.text("state").equals(Optional.of("streaming")));
        if (unattended && !force) {
            terminal()
                    .printError("Warning: the primary may be running without an agent."
                            + " After the resume, a standby is promoted, and there would be two primaries."
                            + " Start the primary's agent, or stop its PostgreSQL.");
            if (!terminal().confirm("Resume nevertheless?")) {
                throw new CtlException("Aborting resume");
            }
        }
        return unattended || force;
    }

    private boolean answers(Member member) throws CtlException {
        try {
            connector().api().get(MemberSelection.api(member) + "/regent/decisions");
            return true;
        } catch (IOException e) {
            return false;
        }
    }
}
