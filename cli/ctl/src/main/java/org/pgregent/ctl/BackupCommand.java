package org.pgregent.ctl;

import java.security.SecureRandom;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import java.util.UUID;
import org.pgregent.admin.model.BackupList;
import org.pgregent.core.cluster.Json;
import org.pgregent.core.model.DynamicConfig;
import org.pgregent.core.model.DynamicPatch;
import org.pgregent.ctl.client.Cluster;
import org.pgregent.ctl.client.ClusterState;
import org.pgregent.ctl.client.CtlException;
import org.pgregent.ctl.client.Member;
import org.pgregent.ctl.console.RepositoryOptions;
import org.pgregent.ctl.rollout.RestartedServers;
import org.pgregent.ctl.rollout.Rollout;
import org.pgregent.pg.config.BackupSettings;
import org.pgregent.pg.config.WhenDiskFull;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

@Command(
        name = "backup",
        description = {
            "Set up daily backups and WAL archiving with pgBackRest, take or list backups, or prove that they can be restored.",
            "",
            "Install pgBackRest on every node first. 'verify' restores a copy on a standby, recovers it up to the present, checks it with pg_amcheck, and removes it;"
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
final class BackupCommand extends CtlCommand {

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
    int run() throws CtlException {
        ClusterState state = lastKnownState(name);
        List<Member> members = state.leaderFirst();
        if (members.isEmpty()) {
            throw new CtlException("the cluster has no members: see 'regentctl health'");
        }
        switch (action) {
            case enable -> enable(cluster(name), state);
            case now -> BackupAgent.leader(this, state).run("backup", Map.of("full", full));
            case list -> {
                BackupAgent agent = new BackupAgent(this, members.get(0));
                BackupListing.lines(agent.ask("list", BackupList.class)).forEach(terminal()::println);
                BackupTrust.of(agent).printNotes();
            }
            case verify -> {
                String standby = members.get(Math.min(1, members.size() - 1)).name();
                BackupAgent agent = BackupAgent.named(this, state, member.orElse(standby));
                agent.run("verify", BackupTrust.of(agent).confirmRestore(Optional.empty()));
            }
            case trust -> trust(cluster(name), state);
            case disable -> disable(cluster(name), state);
        }
        return 0;
    }

    private void enable(Cluster cluster, ClusterState state) throws CtlException {
        if (keep.filter(days -> !days.matches("[1-9]\\d{0,3}d?")).isPresent()) {
            throw new CtlException("--keep " + keep.get() + " is invalid: use a number of days, such as 14d");
        } else if (state.paused()
                || !BackupAgent.leader(this, state).member().role().equals("leader")) {
            throw new CtlException("backups cannot be enabled in a standby cluster or while the cluster is paused");
        } else if (repository.hasSecrets(location) && !connector().config().flag("restapi.verify_members")) {
            throw new CtlException(
                    "the agents send the repository's keys to each other: set up TLS with restapi.verify_members on every node first, and use a node's configuration");
        }
        Optional<BackupSettings> former = settings(cluster);
        String id = "r" + Long.toHexString(new SecureRandom().nextLong());
        int days = keep.map(text -> Integer.valueOf(text.replace("d", "")))
                .or(() -> former.map(BackupSettings::keepDays))
                .orElse(14);
        Map<String, Object> present = cluster.config()
                .map(config -> new DynamicConfig(new DynamicConfig(config.document()).section("postgresql"))
                        .section(BackupSettings.KEY))
                .orElse(Map.of());
        boolean same = location.equals(present.get("repo"));
        Map<String, Object> section = new TreeMap<>(Map.of("id", id, "repo", location, "keep_days", days));
        Optional<String> owner = BackupSettings.ownerIn(present);
        // A cluster that began its backups before repositories had owners keeps its repository without one.
        if (owner.isPresent() || !same || takeOver) {
            section.put(BackupSettings.OWNER, owner.orElseGet(() -> UUID.randomUUID()
                    .toString()));
        }
        Map<String, Object> request = Map.of(
                BackupSettings.KEY, section, "options", repository.lines(location, true, terminal(), environment()));

        BackupTrust trust = BackupTrust.of(this, cluster);
        if (former.isPresent() && !same && trust.isTrusted()) {
            confirm("The nodes will forget the present repository, with its keys and passphrase.");
        }
        List<Member> toRestart;
        try {
            toRestart = prepare(
                    state,
                    request,
                    former.isPresent(),
                    !same || days < former.orElseThrow().keepDays());
        } catch (CtlException e) {
            forget(state, id);
            throw new CtlException(e.getMessage() + "\nThe cluster is unchanged");
        }
        // The agents replace this archive_command. On a node that runs Patroni, it must not discard WAL.
        patch(
                cluster,
                Map.of(
                        BackupSettings.KEY,
                        trust.enabling(section, state),
                        "parameters",
                        Json.ordered("archive_mode", "on", "archive_command", "false", "archive_library", null)));
        awaitRepository(state, id, same || trust.isTrusted() ? former : Optional.empty());
        if (!toRestart.isEmpty() && state.members().stream().anyMatch(each -> !each.leads() && each.mayLead())) {
            new Rollout(new RestartedServers(cluster, connector().api(), state.members(), toRestart, true), terminal())
                    .run(Duration.ofMinutes(2), Duration.ofMillis(250));
        } else if (!toRestart.isEmpty()) {
            throw new CtlException(
                    "no standby could take over during a restart. Run 'regentctl restart' when it suits you; the first backup follows by itself");
        }

        BackupAgent.leader(this, cluster.state()).run("backup", Map.of());
        terminal()
                .println("Backups are enabled: one every day, and WAL at least every minute, kept for " + days
                        + " days. 'regentctl health' watches them.");
        Map<String, Object> document =
                cluster.config().map(Cluster.SharedConfig::document).orElse(Map.of());
        terminal()
                .println(WhenDiskFull.of(new DynamicConfig(document).section("postgresql"))
                        .consequence());
    }

    /** Has every node try the repository, and returns those that need a restart. */
    private List<Member> prepare(ClusterState state, Map<String, Object> request, boolean enabled, boolean mayExpire)
            throws CtlException {
        List<Member> toRestart = new ArrayList<>();
        boolean hasOtherOwner = false;
        for (Member each : state.leaderFirst()) {
            Map<String, Object> found = tryRepository(each, request);
            terminal().println(each.name() + " reaches the repository.");
            if (each.leads() && Boolean.TRUE.equals(found.get("has_other_owner"))) {
                confirmTakeOver(state);
                hasOtherOwner = true;
            }
            if (each.leads() && !enabled && Boolean.TRUE.equals(found.get("has_archive"))) {
                confirm("The cluster already archives WAL. That archive will get no more of it.");
            }
            if (each.leads() && mayExpire && Boolean.TRUE.equals(found.get("has_backups"))) {
                confirm("The repository has backups. Those that --keep does not need will be deleted.");
            }
            if (Boolean.TRUE.equals(found.get("needs_restart"))) {
                toRestart.add(each);
            }
        }
        if (!toRestart.isEmpty()) {
            confirm("archive_mode needs a rolling restart of " + MemberSelection.names(toRestart)
                    + ", with a switchover.");
        }
        if (hasOtherOwner) {
            BackupAgent.leader(this, state).ask("take-over", request);
        }
        return toRestart;
    }

    private Map<String, Object> tryRepository(Member node, Map<String, Object> request) throws CtlException {
        try {
            return new BackupAgent(this, node).ask("prepare", request);
        } catch (CtlException e) {
            throw new CtlException(e.getMessage()
                    + "\nEvery node needs pgBackRest, and must reach the same repository as the user postgres.");
        }
    }

    private void confirmTakeOver(ClusterState state) throws CtlException {
        if (!takeOver) {
            throw new CtlException(location + " has the backups of another cluster: use a new path."
                    + " If that cluster is gone for good and this one replaces it, add --take-over.");
        }
        terminal()
                .println(location
                        + " BELONGS TO ANOTHER CLUSTER, which will take no more backups. Its backups will expire,"
                        + " and 'regent init --from-backup' will restore this cluster instead.");
        terminal().println("The disks of that cluster's machines have the repository's keys. " + BackupSettings.RISK);
        terminal()
                .println("If a disk may be stolen, stop here: revoke its access, and use a new path,"
                        + " new keys and a new passphrase.");
        new GenerationDialog(this, state).confirmName();
    }

    private void trust(Cluster cluster, ClusterState state) throws CtlException {
        BackupSettings settings = settings(cluster)
                .orElseThrow(() -> new CtlException("backups are not enabled: run 'regentctl backup enable'"));
        if (settings.trusted()) {
            terminal().println("The repository is already trusted.");
            return;
        }
        confirm("Drills and clones will restore from the repository again. " + BackupSettings.RISK);
        patch(cluster, Map.of(BackupSettings.KEY, Map.of(BackupSettings.TRUSTED, true)));
        terminal().println("The repository is trusted.");
        BackupAgent.leader(this, state).run("backup", Map.of("full", true));
    }

    private void disable(Cluster cluster, ClusterState state) throws CtlException {
        Optional<BackupSettings> former = settings(cluster);
        if (former.isPresent()) {
            BackupTrust trust = BackupTrust.of(this, cluster);
            confirm("Later commits will be in no backup"
                    + (trust.isTrusted() ? ", and the nodes forget the repository's keys and passphrase." : "."));
            patch(
                    cluster,
                    Json.ordered(
                            BackupSettings.KEY,
                            trust.disabling(),
                            "parameters",
                            Map.of("archive_command", BackupSettings.NO_ARCHIVE)));
            awaitRepository(state, "", trust.isTrusted() ? former : Optional.empty());
        }
        terminal().println("Backups are disabled. Nothing was deleted from the repository.");
    }

    private void awaitRepository(ClusterState state, String id, Optional<BackupSettings> former) throws CtlException {
        for (Member each : state.members()) {
            new BackupAgent(this, each).awaitRepository(id);
        }
        former.ifPresent(old -> forget(state, old.id()));
    }

    private void forget(ClusterState state, String id) {
        for (Member each : state.members()) {
            try {
                new BackupAgent(this, each).ask("forget", Map.of(BackupSettings.KEY, Map.of("id", id)));
            } catch (CtlException e) {
                terminal()
                        .printError("Warning: the unused file backup/" + id
                                + ".conf may remain in the state directory of " + each.name() + ".");
            }
        }
    }

    private void confirm(String consequence) throws CtlException {
        if (!force && !terminal().confirm(consequence + " Continue?")) {
            throw new CtlException.Aborted();
        }
    }

    private static Optional<BackupSettings> settings(Cluster cluster) throws CtlException {
        return cluster.config()
                .flatMap(config -> BackupSettings.of(new DynamicConfig(config.document()).section("postgresql")));
    }

    private static void patch(Cluster cluster, Map<String, Object> postgresql) throws CtlException {
        Cluster.SharedConfig before =
                cluster.config().orElseThrow(() -> new CtlException("the cluster has no configuration yet"));
        if (!cluster.updateConfig(
                before,
                DynamicPatch.applied(new DynamicConfig(before.document()), Map.of("postgresql", postgresql))
                        .document())) {
            throw new CtlException("the configuration was changed meanwhile: repeat this command");
        }
    }
}
