package org.pgregent.ctl;

import java.util.Optional;
import org.pgregent.admin.Admin;
import org.pgregent.admin.model.AdminException;
import org.pgregent.admin.model.BackupList;
import org.pgregent.admin.model.BackupRequest;
import org.pgregent.admin.model.BackupTaken;
import org.pgregent.admin.model.DrillRequest;
import org.pgregent.admin.model.EnableBackups;
import org.pgregent.admin.model.RefusedException;
import org.pgregent.admin.model.RepositoryStatus;
import org.pgregent.admin.model.Result;
import org.pgregent.ctl.client.CtlException;
import org.pgregent.ctl.console.RepositoryOptions;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

@Command(
        name = "backup",
        description = {
            "Set up daily backups and WAL archiving with pgBackRest,"
                    + " take or list backups, or prove that they can be restored.",
            "",
            "Install pgBackRest on every node first. 'verify' restores a copy on a standby,"
                    + " recovers it up to the present, checks it with pg_amcheck, and removes it;"
                    + " the agents also do that weekly. 'disable' leaves the repository as it is."
                    + " After 'regent rotate', 'trust' declares that nobody else has had the repository's keys."
        },
        footer = {
            "",
            "  regentctl backup enable --repo s3://bucket/main --region eu-west-1",
            "  regentctl backup enable --repo /mnt/backups --keep 30d",
            "  regentctl backup list",
            "  regentctl backup verify"
        })
final class BackupCommand extends AdminCommand {

    private enum Action {
        enable,
        now,
        list,
        verify,
        trust,
        disable
    }

    @Parameters(index = "0", paramLabel = "ACTION", description = "One of ${COMPLETION-CANDIDATES}.")
    private Action action = Action.list;

    @Parameters(index = "1", paramLabel = "CLUSTER", arity = "0..1", description = CLUSTER)
    private Optional<String> name = Optional.empty();

    @Option(
            names = "--repo",
            paramLabel = "REPO",
            description = "With enable: s3://BUCKET/PATH, or a directory that all nodes share. The keys for S3 are"
                    + " read from AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or asked for.")
    private String location = "";

    @Mixin
    private RepositoryOptions repository = new RepositoryOptions();

    @Option(
            names = "--keep",
            paramLabel = "DAYS",
            description = "With enable: how far back a restore must reach. Default: as before, or 14d.")
    private Optional<String> keep = Optional.empty();

    @Option(
            names = "--full",
            description = "With now: copy all files, not only those that have changed since the last full backup.")
    private boolean full;

    @Option(
            names = {"-m", "--member"},
            description = "With verify: the node that restores the copy.")
    private Optional<String> member = Optional.empty();

    @Option(
            names = "--take-over",
            description = "With enable: use the repository of another cluster that is gone for good,"
                    + " such as the one from which this cluster was rebuilt. It asks for the cluster's name.")
    private boolean takeOver;

    @Option(names = "--force", description = "Do not ask for confirmation.")
    private boolean force;

    @Override
    Object perform() throws CtlException, AdminException, InterruptedException {
        Admin admin = admin(lastKnownState(name));
        return switch (action) {
            case enable -> enable(admin);
            case now -> backUp(admin, full);
            case list -> list(admin);
            case verify -> show(admin.drill(new DrillRequest(member, acceptsUntrusted(admin, Optional.empty()))));
            case trust -> trust(admin);
            case disable -> disable(admin);
        };
    }

    private Result enable(Admin admin) throws CtlException, AdminException, InterruptedException {
        if (keep.isPresent() && !keep.get().matches("[1-9]\\d{0,3}d?")) {
            throw new CtlException("--keep " + keep.get() + " is invalid: use a number of days, such as 14d");
        }
        if (repository.hasSecrets(location) && !connector().config().flag("restapi.verify_members")) {
            throw new CtlException("the agents send the repository's keys to each other: set up TLS with"
                    + " restapi.verify_members on every node first, and use a node's configuration");
        }
        EnableBackups request = new EnableBackups(
                repository.access(location, true, terminal(), environment()),
                keep.map(days -> Integer.valueOf(days.replace("d", ""))),
                takeOver);
        return carryOut(admin, review(admin.planEnableBackups(request)), "Continue?", force);
    }

    /**
     * Takes a backup. If the request is refused because another operation is running, such as a differential backup,
     * this method waits for that operation and tries once more.
     */
    private BackupTaken backUp(Admin admin, boolean copyAll) throws AdminException, InterruptedException {
        try {
            return show(admin.backup(new BackupRequest(copyAll)));
        } catch (RefusedException e) {
            show(admin.operation(e.problem().operation().orElseThrow(() -> e)));
            return show(admin.backup(new BackupRequest(copyAll)));
        }
    }

    private BackupList list(Admin admin) throws AdminException, InterruptedException {
        BackupList backups = admin.backups();
        BackupListing.lines(backups).forEach(terminal()::println);
        RepositoryStatus status = admin.repository();
        if (!status.trusted()) {
            say("WARNING: this repository is not trusted; see 'regentctl health'.");
        }
        for (String former : status.former()) {
            say("Older backups are in a previous repository, which is not trusted."
                    + " To restore earlier times: regentctl restore --from " + former + " --to TIME");
        }
        return backups;
    }

    private Result trust(Admin admin) throws CtlException, AdminException, InterruptedException {
        RepositoryStatus status = admin.repository();
        if (status.id().isPresent() && status.trusted()) {
            return say("The repository is already trusted.");
        }
        carryOut(admin, review(admin.planTrustRepository()), "Continue?", force);
        return backUp(admin, true);
    }

    private Result disable(Admin admin) throws CtlException, AdminException, InterruptedException {
        if (admin.repository().id().isEmpty()) {
            return say("Backups are already disabled.");
        }
        return carryOut(admin, review(admin.planDisableBackups()), "Continue?", force);
    }
}
