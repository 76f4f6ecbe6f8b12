package org.pgregent.launcher.ctl;

import java.util.Optional;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/** The leader hands over. */
@Command(
        name = "switchover",
        description = {
            "Make another member the leader while the present one is well. It stops taking writes, waits until the next one has"
                    + " everything, and then follows it: nothing is lost, and writes wait for a moment.",
            "",
            "Where the leader is gone, use failover."
        },
        footer = {
            "",
            "  regentctl switchover                                       asks for everything",
            "  regentctl switchover --candidate node2 --force             at once, for scripts",
            "  regentctl switchover --candidate node2 --scheduled 2030-01-31T03:00",
            "  regentctl flush main switchover                            calls a scheduled one off"
        })
final class SwitchoverCommand extends CtlCommand {

    @Parameters(paramLabel = "CLUSTER", arity = "0..1", description = CLUSTER)
    private Optional<String> cluster = Optional.empty();

    @Option(
            names = {"--leader", "--primary"},
            paramLabel = "MEMBER",
            description = "The present leader: a safeguard against doing it twice.")
    private Optional<String> leader = Optional.empty();

    @Option(
            names = "--candidate",
            paramLabel = "MEMBER",
            description = "The next leader; by default any eligible member.")
    private Optional<String> candidate = Optional.empty();

    @Option(
            names = "--scheduled",
            paramLabel = "TIME",
            description = "When, as in 2030-01-31T03:00; without a zone, in this machine's.")
    private Optional<String> scheduled = Optional.empty();

    @Option(names = "--force", description = "Ask nothing.")
    private boolean force;

    @Override
    int run() throws CtlException {
        var wish = new HandoverDialog.Wish("switchover", leader, candidate, scheduled, force);
        new HandoverDialog(terminal(), links().api(), cluster(cluster), wish).hold();
        return 0;
    }
}
