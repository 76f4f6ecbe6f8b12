package org.pgregent.ctl;

import java.util.Collections;
import java.util.List;
import java.util.Optional;
import org.pgregent.admin.Admin;
import org.pgregent.admin.model.AdminException;
import org.pgregent.admin.model.GenerationStatus;
import org.pgregent.admin.model.OperationKind;
import org.pgregent.admin.model.OperationStatus;
import org.pgregent.admin.model.Plan;
import org.pgregent.admin.model.RefusedException;
import org.pgregent.admin.model.Result;
import org.pgregent.admin.model.UpgradeRequest;
import org.pgregent.admin.model.WayBackRequest;
import org.pgregent.ctl.client.CtlException;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

@Command(
        name = "upgrade",
        description = {
            "Upgrade all nodes to another major version of PostgreSQL."
                    + " Clients behind the pooler wait some seconds, and no standby is copied.",
            "",
            "Install the new version and your extensions on every node first. Any failure before"
                    + " the point of no return returns to the old version. Of three or more nodes, one standby"
                    + " keeps the old version, as a way back, until --finish."
        },
        footer = {
            "",
            "  regentctl upgrade --new-version 18 --check",
            "  regentctl upgrade --new-version 18",
            "  regentctl upgrade --finish"
        })
final class UpgradeCommand extends AdminCommand {

    @Parameters(paramLabel = "CLUSTER", arity = "0..1", description = CLUSTER)
    private Optional<String> name = Optional.empty();

    @Option(names = "--new-version", paramLabel = "N", description = "The major version, 18 or later.")
    private Optional<Integer> version = Optional.empty();

    @Option(
            names = "--check",
            description = "Only check the nodes, rehearse on a copy of the schema, and predict the pause.")
    private boolean check;

    @Option(
            names = "--hold",
            paramLabel = "MEMBER",
            description = "The standby that keeps the old version. Of two nodes, that leaves the primary alone.")
    private Optional<String> hold = Optional.empty();

    @Option(names = "--no-hold", description = "Upgrade all standbys at once. There is then no way back.")
    private boolean noHold;

    @Option(
            names = "--hold-hours",
            paramLabel = "N",
            description = "When the held standby joins by itself. Default: ${DEFAULT-VALUE}.")
    private int holdHours = 24;

    @Option(
            names = "--max-pause",
            paramLabel = "SECONDS",
            description =
                    "Abort if the conversion takes longer. Default: a minute more than three times the prediction.")
    private Optional<Long> maxPause = Optional.empty();

    @Option(
            names = "--drop-logical-slots",
            description = "Accept the loss of the logical slots that cannot be carried over.")
    private boolean dropSlots;

    @Option(
            names = "--trust-schema",
            description =
                    "Accept that pg_upgrade and its rehearsal can run the functions of ordinary users as a superuser.")
    private boolean trustSchema;

    @Option(names = "--no-drain", description = "Disconnect clients instead of waiting for their transactions.")
    private boolean noDrain;

    @Option(names = "--status", description = "Show the running or the last upgrade.")
    private boolean status;

    @Option(names = "--cancel", description = "Abort an upgrade before its point of no return.")
    private boolean cancel;

    @Option(names = "--finish", description = "Let the held standby join, and delete the old data directories.")
    private boolean finish;

    @Option(
            names = "--back",
            description = "Return to the held standby's data. This discards all commits since the upgrade.")
    private boolean back;

    @Option(names = "--force", description = "Do not ask for confirmation, except before commits are discarded.")
    private boolean force;

    @Override
    Object perform() throws CtlException, AdminException, InterruptedException {
        requireValidOptions();
        Admin admin = admin(lastKnownState(name));
        if (cancel) {
            return cancelChange(admin);
        }
        GenerationStatus now = admin.generation();
        Optional<OperationStatus> running = now.running()
                .filter(change -> change.kind() == (back ? OperationKind.UPGRADE_BACK : OperationKind.UPGRADE));
        if (status) {
            say(now.summary());
            now.running().ifPresent(change -> change.progress().forEach(terminal()::println));
            return now;
        } else if (finish) {
            return finish(admin, now);
        } else if (running.isPresent() && !check) {
            requireSameOptions(now.lastUpgrade());
            return show(admin.operation(running.get().id()));
        } else if (back) {
            return carryOut(admin, review(admin.planUpgradeBack(new WayBackRequest(noDrain))), "Continue?", force);
        } else if (now.held().isPresent()) {
            throw new RefusedException(now.summary());
        }
        Plan plan = review(admin.planUpgrade(request()));
        return check ? plan : carryOut(admin, plan, "Upgrade now?", force);
    }

    private void requireValidOptions() throws CtlException {
        int actions = Collections.frequency(List.of(version.isPresent(), status, cancel, finish, back), true);
        boolean checksNothing = check && version.isEmpty();
        if (actions != 1 || checksNothing) {
            throw new CtlException("specify one of --new-version N [--check], --status, --cancel, --finish and --back");
        }
        if (hold.isPresent() && noHold) {
            throw new CtlException("specify only one of --hold and --no-hold");
        }
        if (holdHours < 1) {
            throw new CtlException("--hold-hours " + holdHours + " leaves no way back: use at least 1, or --no-hold");
        }
    }

    private UpgradeRequest request() throws CtlException {
        try {
            return new UpgradeRequest(
                    version.orElseThrow(),
                    hold,
                    noHold,
                    Optional.of(holdHours),
                    maxPause,
                    dropSlots,
                    trustSchema,
                    noDrain);
        } catch (IllegalArgumentException e) {
            throw new CtlException(String.valueOf(e.getMessage()), e);
        }
    }

    /** Refuses to follow a running upgrade whose options differ from this command's. */
    private void requireSameOptions(Optional<UpgradeRequest> upgrade) throws CtlException {
        if (upgrade.isEmpty()) {
            return;
        }
        UpgradeRequest running = upgrade.get();
        boolean namesAHold = noHold || hold.isPresent();
        boolean otherHold = namesAHold && !hold.equals(running.hold());
        if (version.orElseThrow() != running.version() || otherHold) {
            throw new CtlException(("an upgrade with other options is running (to version %s, keeping %s on the"
                            + " old version): abort it with --cancel, or see --status")
                    .formatted(running.version(), running.hold().orElse("no standby")));
        }
    }

    private Result finish(Admin admin, GenerationStatus now) throws CtlException, AdminException, InterruptedException {
        if (now.held().isPresent()) {
            carryOut(admin, review(admin.planFinishUpgrade()), "Continue?", force);
        }
        return discardOldData(admin, force);
    }
}
