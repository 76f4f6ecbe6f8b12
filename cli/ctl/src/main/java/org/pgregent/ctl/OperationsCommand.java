package org.pgregent.ctl;

import java.time.temporal.ChronoUnit;
import java.util.Locale;
import java.util.Optional;
import org.pgregent.admin.Admin;
import org.pgregent.admin.Operation;
import org.pgregent.admin.model.AdminException;
import org.pgregent.admin.model.FailedException;
import org.pgregent.admin.model.OperationList;
import org.pgregent.admin.model.OperationStatus;
import org.pgregent.admin.model.Problem.Reason;
import org.pgregent.admin.model.RefusedException;
import org.pgregent.admin.model.Result;
import org.pgregent.admin.protocol.Call;
import org.pgregent.ctl.client.CtlException;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

@Command(
        name = "operations",
        description = {
            "List, follow or cancel the long work of the agents, such as backups, restores and upgrades.",
            "",
            "Such work goes on when the command that has started it exits."
                    + " Each member remembers the last ten of a kind."
        },
        footer = {
            "",
            "  regentctl operations",
            "  regentctl operations --follow 7f3a9c0d5e1b2468",
            "  regentctl operations --cancel 7f3a9c0d5e1b2468"
        })
final class OperationsCommand extends AdminCommand {
    @Parameters(paramLabel = "CLUSTER", arity = "0..1", description = CLUSTER)
    private Optional<String> name = Optional.empty();

    @Option(
            names = "--follow",
            paramLabel = "ID",
            description = "Show its progress, and exit with 0 only if it succeeds.")
    private Optional<String> follow = Optional.empty();

    @Option(
            names = "--cancel",
            paramLabel = "ID",
            description = "Cancel it, unless it has passed its point of no return.")
    private Optional<String> cancel = Optional.empty();

    @Override
    Object perform() throws CtlException, AdminException, InterruptedException {
        if (follow.isPresent() && cancel.isPresent()) {
            throw new CtlException("specify only one of --follow and --cancel");
        }
        Optional<String> id = follow.or(() -> cancel);
        if (id.isPresent() && !id.get().matches(Call.ID_SYNTAX)) {
            throw new CtlException("'" + id.get() + "' is not the ID of an operation: see 'regentctl operations'");
        }
        Admin admin = admin(lastKnownState(name));
        if (id.isEmpty()) {
            return list(admin.operations());
        }
        Operation<Result> operation = admin.operation(id.get());
        if (cancel.isPresent()) {
            cancel(operation);
        } else {
            show(operation);
        }
        return operation.lastStatus();
    }

    private void cancel(Operation<Result> operation) throws AdminException, InterruptedException {
        operation.cancel();
        try {
            show(operation);
        } catch (FailedException e) {
            if (e.reason() != Reason.CANCELED) {
                throw e;
            }
            say("The " + operation.lastStatus().kind().description() + " is canceled.");
            return;
        }
        throw new RefusedException(Reason.TOO_LATE, "the operation has succeeded before it could be canceled");
    }

    private OperationList list(OperationList all) {
        long running =
                all.operations().stream().filter(OperationStatus::isRunning).count();
        say("Operations that are running: " + running + (all.omissions().isEmpty() ? "." : ", as far as is known."));
        for (OperationStatus each : all.operations()) {
            say("  %s  %-16s  %-9s  %s on %s: %s"
                    .formatted(
                            each.started().truncatedTo(ChronoUnit.SECONDS),
                            each.id(),
                            each.phase().name().toLowerCase(Locale.ROOT),
                            each.kind().description(),
                            each.member().orElse("all members"),
                            each.summary().lines().findFirst().orElse("")));
        }
        all.omissions().forEach(problem -> terminal().printError("Warning: " + problem.message()));
        return all;
    }
}
