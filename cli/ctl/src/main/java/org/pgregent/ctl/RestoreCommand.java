package org.pgregent.ctl;

import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.stream.Stream;
import org.pgregent.admin.model.BackupList;
import org.pgregent.admin.model.RestoredContent;
import org.pgregent.admin.protocol.ApiJson;
import org.pgregent.core.model.GenerationKey;
import org.pgregent.core.model.GenerationRequest;
import org.pgregent.ctl.client.ClusterState;
import org.pgregent.ctl.client.CtlException;
import org.pgregent.ctl.client.Member;
import org.pgregent.ctl.console.RestoreOptions;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

@Command(
        name = "restore",
        description = {
            "Run a copy of the database as it was at some time, beside the cluster, or put the whole cluster back to that time.",
            "",
            "Only the user postgres on that node can connect to the copy. It archives nothing, and runs no subscriptions or job schedulers. 'regentctl backup list' shows the possible times."
        },
        footer = {
            "",
            "  regentctl restore --to '2030-01-31 14:05'",
            "  regentctl restore --discard",
            "  regentctl restore --replace-cluster"
        })
final class RestoreCommand extends CtlCommand {

    @Parameters(paramLabel = "CLUSTER", arity = "0..1", description = CLUSTER)
    private Optional<String> name = Optional.empty();

    @Mixin
    private RestoreOptions target = new RestoreOptions();

    @Option(
            names = "--from",
            paramLabel = "REPO",
            description = "With --to: a repository that was given up after 'regent rotate'.")
    private Optional<String> from = Optional.empty();

    @Option(names = "--discard", description = "Cancel a running restore or drill, and remove the copy.")
    private boolean discard;

    @Option(
            names = "--replace-cluster",
            description =
                    "Replace the data of all nodes with the copy, after asking for the cluster's name. Each node keeps its former data, so it needs room for both.")
    private boolean replace;

    @Option(
            names = "--no-drain",
            description = "With --replace-cluster: disconnect clients instead of waiting for their transactions.")
    private boolean noDrain;

    @Option(names = "--cancel", description = "Abort a replacement that is not committed yet.")
    private boolean cancel;

    @Option(names = "--discard-former", description = "Delete the data that a replacement has set aside, on all nodes.")
    private boolean discardFormer;

    @Option(
            names = {"-m", "--member"},
            description = "The node for the copy. Default: this one, or else the leader.")
    private Optional<String> member = Optional.empty();

    @Override
    int run() throws CtlException {
        if (Stream.of((target.hasTime() || replace) && !cancel, cancel, discard, discardFormer)
                        .filter(given -> given)
                        .count()
                != 1) {
            throw new CtlException(
                    "specify one of --to TIME, --discard, --replace-cluster, --cancel and --discard-former");
        }
        if ((target.isGiven() || from.isPresent()) && !target.hasTime()) {
            throw new CtlException("--from, --set, --timeline and --accept-gap need --to TIME or --to latest");
        }
        ClusterState state = lastKnownState(name);
        GenerationDialog dialog = new GenerationDialog(this, state);
        if (cancel) {
            dialog.cancel();
        } else if (discardFormer) {
            dialog.discardFormer(false);
        } else if (discard) {
            agent(state).run("discard", Map.of());
        } else if (replace) {
            replace(dialog, agent(state));
        } else {
            restore(agent(state));
            explain(state, agent(state));
        }
        return 0;
    }

    private BackupAgent agent(ClusterState state) throws CtlException {
        Optional<String> own = connector().config().text("name").filter(node -> state.member(node)
                .isPresent());
        Optional<String> chosen = member.or(() -> own);
        return chosen.isPresent() ? BackupAgent.named(this, state, chosen.get()) : BackupAgent.leader(this, state);
    }

    private void restore(BackupAgent agent) throws CtlException {
        Map<String, Object> request = new HashMap<>(Map.of("target", ApiJson.fields(target.request(terminal()))));
        request.putAll(BackupTrust.of(agent).confirmRestore(from));
        agent.run("restore", request);
    }

    /** An operator who has interrupted the command to correct the time must not get the first one. */
    private void requireSameTime(BackupAgent agent) throws CtlException {
        if (!agent.ask("copy", RestoredContent.class).target().equals(target.request(terminal()))) {
            throw new CtlException(
                    "the cluster is already being replaced with another copy: abort that with --cancel, or follow it without --to");
        }
    }

    private void replace(GenerationDialog dialog, BackupAgent agent) throws CtlException {
        GenerationKey key = GenerationDialog.key(dialog.askAny("status"));
        if (!key.isUnderWay()
                || key.kind() != GenerationRequest.Kind.RESTORE
                || target.hasTime() && !key.isUndecided()) {
            List<Member> members = dialog.requireAbleMembers();
            if (target.hasTime()) {
                restore(agent);
            } else {
                BackupTrust.of(agent).confirmRestore(from);
            }
            RestoredContent content = agent.ask("copy", RestoredContent.class);
            if (!target.hasTime()) {
                terminal().println(content.describe("The copy"));
            }
            terminal()
                    .println("ALL COMMITS AFTER " + content.asOf() + " WILL DISAPPEAR from the cluster "
                            + dialog.state().scope() + ", and so will later changes of users and passwords.");
            terminal()
                    .println(
                            "Replication slots are created again, and a standby cluster must be cloned again. The configuration stays, and the former data is kept on each node.");
            dialog.warnOfPlainTransfer();
            dialog.confirmName();
            Object highest = agent.ask("timeline", Map.of()).getOrDefault("highest", 0);
            if (!agent.ask("copy", RestoredContent.class).equals(content)) {
                throw new CtlException("somebody has restored another copy meanwhile. Nothing was changed");
            }
            key = GenerationDialog.key(dialog.ask(
                    agent.member(),
                    "restore",
                    dialog.withMembers(members, Map.of("drain", !noDrain, "highest_timeline", highest))));
        } else if (target.hasTime()) {
            requireSameTime(agent);
        }
        GenerationKey done = dialog.follow(key);
        terminal()
                .println(
                        "The cluster runs on the restored data. When you no longer need the former data, run 'regentctl restore --discard-former'.");
        terminal().println("New commits can be restored only from the next backup on.");
        BackupAgent leader = BackupAgent.leader(this, lastKnownState(name));
        terminal()
                .println(BackupListing.wayBack(
                        ranges(leader), done.progress().checkpoint().map(GenerationKey.Checkpoint::at)));
        leader.run("backup", Map.of());
    }

    /** The cluster is replaced already, so a failure must not make the operator repeat the command. */
    private List<BackupList.Range> ranges(BackupAgent leader) {
        try {
            return leader.ask("list", BackupList.class).ranges();
        } catch (CtlException e) {
            terminal().printError("Warning: the repository could not be listed; 'regentctl backup list' says why.");
            return List.of();
        }
    }

    private void explain(ClusterState state, BackupAgent agent) throws CtlException {
        // Loading a table runs its owner's functions, so a superuser must not do that.
        String primary = state.leader()
                .map(leader -> "-h " + leader.host().orElse("PRIMARY") + " -p " + leader.port())
                .orElse("-h PRIMARY");
        terminal().println("""
                On %s:
                  Connect:            sudo -u postgres psql %s DATABASE
                  Copy a table back:  sudo -u postgres pg_dump %2$s -t TABLE DATABASE | psql -1 -v ON_ERROR_STOP=1 %s -U OWNER DATABASE
                  Or use it for all:  sudo regentctl restore --replace-cluster
                  Remove the copy:    sudo regentctl restore --discard""".formatted(
                        agent.member().name(), agent.ask("jobs", Map.of()).get("connection"), primary));
    }
}
