package org.pgregent.ctl;

import java.util.Optional;
import org.pgregent.admin.model.AdminException;
import org.pgregent.admin.model.MaintenanceEnd;
import org.pgregent.admin.model.MaintenanceStart;
import org.pgregent.ctl.client.CtlException;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

@Command(
        name = "maintenance",
        description = {
            "Take a machine out of service for a reboot, or return it.",
            "",
            "'start' switches over if the node is the primary, keeps new reads and"
                    + " planned switchovers away from it, and returns when it may be rebooted."
                    + " Automatic failover stays on, and may still choose this node if no other can take over."
                    + " 'end' waits until the node has caught up. Both may be repeated."
        },
        footer = {"", "  regentctl maintenance start n2", "  regentctl maintenance end n2"})
final class MaintenanceCommand extends AdminCommand {
    private enum Step {
        start,
        end
    }

    @Parameters(index = "0", paramLabel = "ACTION", description = "One of ${COMPLETION-CANDIDATES}.")
    private Step step = Step.start;

    @Parameters(index = "1", paramLabel = "NODE", description = "The name of a member or a witness.")
    private String node = "";

    @Parameters(index = "2", paramLabel = "CLUSTER", arity = "0..1", description = CLUSTER)
    private Optional<String> name = Optional.empty();

    @Option(
            names = "--accept-quorum-loss",
            description = "With start: go on although the DCS has no majority without this machine,"
                    + " so that writes stop while it is down.")
    private boolean acceptQuorumLoss;

    @Option(
            names = "--accept-no-synchronous-standby",
            description = "With start: go on although commits then have no second copy or, in strict mode, wait.")
    private boolean acceptNoSynchronousStandby;

    @Option(
            names = "--no-wait",
            description = "With end: only remove the mark, as for a machine that is gone for good.")
    private boolean noWait;

    @Override
    Object perform() throws CtlException, AdminException, InterruptedException {
        if (step == Step.start) {
            if (noWait) {
                throw new CtlException("--no-wait is an option of 'maintenance end'");
            }
            return show(admin(lastKnownState(name))
                    .startMaintenance(new MaintenanceStart(node, acceptQuorumLoss, acceptNoSynchronousStandby)));
        }
        if (acceptQuorumLoss || acceptNoSynchronousStandby) {
            throw new CtlException("the --accept options belong to 'maintenance start'");
        }
        return show(admin(cluster(name).state()).endMaintenance(new MaintenanceEnd(node, noWait)));
    }
}
