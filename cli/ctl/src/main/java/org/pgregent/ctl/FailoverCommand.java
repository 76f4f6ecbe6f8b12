package org.pgregent.ctl;

import java.util.Optional;
import org.pgregent.ctl.client.CtlException;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

@Command(
        name = "failover",
        description = {
            "Promote the specified member, even if the cluster has no leader and does not elect one automatically.",
            "",
            "In synchronous mode, a standby that has more of the acknowledged commits is promoted instead."
                    + " Otherwise, transactions that the candidate has not received are lost,"
                    + " so check its lag first. If the leader is healthy, use switchover."
        },
        footer = {"", "  regentctl failover --candidate node2"})
final class FailoverCommand extends CtlCommand {

    @Parameters(paramLabel = "CLUSTER", arity = "0..1", description = CLUSTER)
    private Optional<String> cluster = Optional.empty();

    @Option(names = "--candidate", paramLabel = "MEMBER", description = "The member to promote.")
    private Optional<String> candidate = Optional.empty();

    @Option(names = "--force", description = "Do not ask for confirmation.")
    private boolean force;

    @Option(
            names = "--accept-data-loss",
            description =
                    "Promote the candidate even if another node has commits that it lacks. That node is then rewound.")
    private boolean acceptsLoss;

    @Override
    int run() throws CtlException {
        var options = new HandoverDialog.HandoverOptions(
                "failover", Optional.empty(), candidate, Optional.empty(), force, true, acceptsLoss);
        new HandoverDialog(terminal(), connector().api(), cluster(cluster), options).run();
        return 0;
    }
}
