package org.pgregent.ctl;

import java.util.Optional;
import org.pgregent.ctl.client.CtlException;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

@Command(
        name = "switchover",
        description = {
            "Move the leader role from a healthy primary to a standby."
                    + " The primary stops accepting writes, waits until the candidate has"
                    + " all WAL, and becomes its standby. No data is lost, and writes are interrupted briefly.",
            "",
            "Clients of a pooler in regent.poolers, and of pgregent's JDBC driver, are drained first:"
                    + " their running transactions finish, and new ones wait for the next primary."
                    + " If they do not finish within regent.drain_timeout, nothing is switched.",
            "",
            "If the cluster has no leader, use failover."
        },
        footer = {
            "",
            "  regentctl switchover                                       prompt for all options",
            "  regentctl switchover --check                               report what would be in the way",
            "  regentctl switchover --candidate node2 --force             immediately, without prompts",
            "  regentctl switchover --candidate node2 --scheduled 2030-01-31T03:00",
            "  regentctl flush main switchover                            cancel a scheduled switchover"
        })
final class SwitchoverCommand extends CtlCommand {

    @Parameters(paramLabel = "CLUSTER", arity = "0..1", description = CLUSTER)
    private Optional<String> cluster = Optional.empty();

    @Option(
            names = {"--leader", "--primary"},
            paramLabel = "MEMBER",
            description = "The expected current leader; guards against switching over twice.")
    private Optional<String> leader = Optional.empty();

    @Option(
            names = "--candidate",
            paramLabel = "MEMBER",
            description = "The member to promote; by default any eligible member.")
    private Optional<String> candidate = Optional.empty();

    @Option(
            names = "--scheduled",
            paramLabel = "TIME",
            description = "The time of the switchover, such as 2030-01-31T03:00; local time unless a zone is given.")
    private Optional<String> scheduled = Optional.empty();

    @Option(names = "--force", description = "Do not ask for confirmation.")
    private boolean force;

    @Option(
            names = "--no-drain",
            description = "Do not wait for the running transactions of poolers and cooperating clients; they fail.")
    private boolean noDrain;

    @Option(
            names = "--check",
            description = "Change nothing; report what would be in the way of"
                    + " a switchover now, and exit with 1 if anything is.")
    private boolean check;

    @Override
    int run() throws CtlException {
        if (check) {
            return new SwitchoverCheck(terminal(), connector().api())
                    .run(cluster(cluster).state(), leader, candidate, !noDrain);
        }
        var options =
                new HandoverDialog.HandoverOptions("switchover", leader, candidate, scheduled, force, !noDrain, false);
        new HandoverDialog(terminal(), connector().api(), cluster(cluster), options).run();
        return 0;
    }
}
