package org.pgregent.ctl;

import java.io.IOException;
import java.time.Duration;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.regex.Pattern;
import org.pgregent.admin.Admin;
import org.pgregent.admin.Operation;
import org.pgregent.admin.model.AdminException;
import org.pgregent.admin.model.ClusterMembers;
import org.pgregent.admin.model.Completed;
import org.pgregent.admin.model.Problem.Reason;
import org.pgregent.admin.model.RefusedException;
import org.pgregent.admin.model.RestartRequest;
import org.pgregent.core.model.DynamicConfig;
import org.pgregent.core.model.ScheduledTime;
import org.pgregent.core.model.Settings;
import org.pgregent.core.model.SyncSettings;
import org.pgregent.core.model.Tags;
import org.pgregent.ctl.client.Cluster;
import org.pgregent.ctl.client.ClusterState;
import org.pgregent.ctl.client.CtlException;
import org.pgregent.ctl.client.Member;
import org.pgregent.ctl.client.MemberApi;
import org.pgregent.ctl.client.MemberApi.Answer;
import org.pgregent.ctl.client.Roles;
import org.pgregent.ctl.console.ScheduleParser;
import org.pgregent.host.net.FailureMessages;
import org.pgregent.operations.maintenance.MemberListing;
import org.pgregent.operations.maintenance.RestartedServers;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;

@Command(
        name = "restart",
        description = {
            "Restart PostgreSQL on one member after another, now or at a scheduled time."
                    + " The agents keep running, and no failover occurs.",
            "",
            "Restarting the primary interrupts writes. With --rolling, a switchover takes its place."
        },
        footer = {
            "",
            "  regentctl restart --rolling                      all members, with a drained switchover",
            "  regentctl restart --rolling --pending            only members with a pending restart",
            "  regentctl restart --agents                       the agents, after installing a new package",
            "  regentctl restart main -r replica --force        all standbys, without confirmation",
            "  regentctl restart main node1 --scheduled 2030-01-31T03:00"
        })
final class RestartCommand extends CtlCommand {

    static final String ROLLING = "--rolling";
    static final String AGENTS = "--agents";
    private static final Pattern VERSION = Pattern.compile("\\d+\\.\\d+(\\.\\d+)?");

    /**
     * These refusals mean that the agents cannot coordinate a rolling restart themselves: a member runs Patroni, or the
     * agents do not accept each other's requests.
     */
    private static final Set<Reason> AGENTS_CANNOT =
            Set.of(Reason.UNSUPPORTED, Reason.FORBIDDEN, Reason.UNAUTHENTICATED);

    @Mixin
    private MemberSelection selection = new MemberSelection();

    @Option(names = "--any", description = "Restart only one of the selected members.")
    private boolean any;

    @Option(
            names = "--scheduled",
            paramLabel = "TIME",
            description = "The time of the restart, such as 2030-01-31T03:00; local time unless a zone is given.")
    private Optional<String> scheduled = Optional.empty();

    @Option(
            names = "--pg-version",
            paramLabel = "VERSION",
            description = "Restart only members whose PostgreSQL is older than this version, such as 15.13.")
    private Optional<String> version = Optional.empty();

    @Option(names = "--pending", description = "Restart only members with a parameter change that requires a restart.")
    private boolean pending;

    @Option(
            names = "--timeout",
            paramLabel = "SECONDS",
            description = "Allow a failover if restarting the primary takes longer than this.")
    private Optional<String> timeout = Optional.empty();

    @Option(
            names = "--no-drain",
            description = "Do not wait for the running transactions of poolers and cooperating clients"
                    + " on the primary; they fail. Members that run Patroni reject this option.")
    private boolean noDrain;

    @Option(
            names = ROLLING,
            description = "Restart the standbys one at a time, then switch over,"
                    + " which restarts the former primary. Stop at the first problem. CLUSTER may be omitted.")
    private boolean rolling;

    @Option(
            names = AGENTS,
            description = "Restart the agents instead, one at a time, to activate a newly installed package."
                    + " PostgreSQL closes no connection. CLUSTER may be omitted.")
    private boolean agents;

    @Override
    int run() throws CtlException, AdminException, InterruptedException {
        if (agents) {
            return restartAgents();
        }
        if (rolling && (any || scheduled.isPresent() || version.isPresent() || timeout.isPresent())) {
            throw new CtlException("--rolling cannot be combined with --any, --scheduled, --pg-version or --timeout");
        }
        Cluster cluster = cluster(clusterName(selection.cluster.filter(name -> !name.isEmpty()), selection.members));
        ClusterState state = MemberSelection.showCluster(terminal(), cluster);
        List<Member> chosen = selection.select(state);
        Optional<ScheduledTime> at = rolling ? Optional.empty() : time();
        if (pending && at.isEmpty()) {
            chosen = chosen.stream()
                    .filter(member -> Boolean.TRUE.equals(member.fields().get("pending_restart")))
                    .toList();
            if (chosen.isEmpty() && !selection.force) {
                terminal().println("None of the selected members has a pending restart.");
                return 0;
            }
        }
        chosen = any ? chosen.stream().limit(1).toList() : chosen;
        if (rolling) {
            return restartRolling(cluster, state, chosen);
        }
        if (terminal().isInteractive() && chosen.size() > 1 && chosen.stream().anyMatch(Member::leads)) {
            terminal()
                    .printError("Note: the members are restarted in the order of the table,"
                            + " including the primary. With --rolling,"
                            + " the standbys are restarted first, and a switchover follows.");
        }
        confirm(chosen, at);
        Map<String, Object> body = body(at);
        if (at.isPresent() && state.paused()) {
            throw new CtlException("Can't schedule restart in the paused state");
        }
        int exit = 0;
        for (Member member : chosen) {
            exit = Math.max(exit, restart(member, body, at.isPresent()));
        }
        return exit;
    }

    private int restartAgents() throws CtlException, AdminException, InterruptedException {
        boolean selects =
                any || pending || version.isPresent() || !selection.members.isEmpty() || selection.role != Roles.any;
        boolean concernsPostgres = rolling || noDrain || scheduled.isPresent() || timeout.isPresent();
        if (selects || concernsPostgres) {
            throw new CtlException("--agents restarts all agents now, and can be combined only with --force");
        }
        Admin admin =
                admin(cluster(selection.cluster.filter(name -> !name.isEmpty())).state());
        if (!selection.force && !terminal().confirm("Automatic failover is paused meanwhile. Restart the agents?")) {
            throw new CtlException("Aborted restart");
        }
        show(admin.restartAgents());
        return 0;
    }

    private int restartRolling(Cluster cluster, ClusterState state, List<Member> chosen)
            throws CtlException, AdminException, InterruptedException {
        if (chosen.isEmpty()) {
            terminal().println("None of the selected members has a pending restart.");
            return 0;
        }
        RestartRequest request =
                new RestartRequest(chosen.stream().map(Member::name).toList(), false, noDrain);
        RestartedServers.admit(members(state), request);
        DynamicConfig config = new DynamicConfig(
                cluster.config().map(Cluster.SharedConfig::document).orElse(Map.of()));
        SyncSettings sync = Settings.from(config, Duration.ofSeconds(1)).sync();
        long synchronous = state.members().stream()
                .filter(member -> !member.leads() && member.mayLead() && !new Tags(member.tags()).noSync())
                .count();
        if (sync.isOn() && sync.strict() && synchronous < 2) {
            terminal()
                    .printError("Warning: synchronous_mode_strict is on and there is no second synchronous"
                            + " standby, so commits wait whenever the standby is down. If it does"
                            + " not start again, they wait until you repair it or turn that mode off.");
        }
        confirm(chosen, Optional.empty());
        Operation<Completed> restart;
        try {
            restart = admin(state).rollingRestart(request);
        } catch (RefusedException e) {
            if (!AGENTS_CANNOT.contains(e.reason())) {
                throw e;
            }
            terminal().printError("Note: this command directs the restart itself, so let it run. " + e.getMessage());
            restartFromHere(cluster, request);
            return 0;
        }
        show(restart);
        return 0;
    }

    private void restartFromHere(Cluster cluster, RestartRequest request)
            throws CtlException, AdminException, InterruptedException {
        RestartedServers.Roster roster = () -> {
            try {
                return members(cluster.state());
            } catch (CtlException e) {
                throw new RefusedException(Reason.UNAVAILABLE, String.valueOf(e.getMessage()));
            }
        };
        terminal()
                .println(new RestartedServers(roster, connector().api().transport(), request)
                        .restart(terminal()::println)
                        .summary());
    }

    private static ClusterMembers members(ClusterState state) {
        return MemberListing.of(
                state.scope(),
                state.paused(),
                state.members().stream().map(Member::fields).toList());
    }

    private Optional<ScheduledTime> time() throws CtlException {
        String question = "When should the restart take place (e.g. " + ScheduleParser.example(terminal()) + ") ";
        return ScheduleParser.parse(
                scheduled.isPresent() || selection.force
                        ? scheduled.orElse("now")
                        : terminal().prompt(question, Optional.of("now")),
                terminal());
    }

    private void confirm(List<Member> chosen, Optional<ScheduledTime> at) throws CtlException {
        if (selection.force) {
            return;
        }
        String names = MemberSelection.names(chosen);
        String question = at.isEmpty()
                ? "Are you sure you want to restart members " + names + "?"
                : pending
                        ? "The nodes needing a restart will be identified at the scheduled time, and might be different"
                                + " from the ones showing pending restart right now. Is this fine?"
                        : "Are you sure you want to schedule restart of members " + names + " at "
                                + at.get().iso().replace('T', ' ') + "?";
        if (!terminal().confirm(question)) {
            throw new CtlException(at.isPresent() ? "Aborted scheduled restart" : "Aborted restart");
        }
    }

    private Map<String, Object> body(Optional<ScheduledTime> at) throws CtlException {
        Map<String, Object> body = new LinkedHashMap<>();
        if (pending) {
            body.put("restart_pending", true);
        }
        String older = version.isPresent() || selection.force
                ? version.orElse("")
                : terminal()
                        .prompt(
                                "Restart if the PostgreSQL version is less than provided (e.g. 9.5.2) ",
                                Optional.of(""));
        if (!older.isEmpty()) {
            if (!VERSION.matcher(older).matches()) {
                throw new CtlException("Invalid PostgreSQL version: " + older);
            }
            body.put("postgres_version", older);
        }
        if (noDrain) {
            body.put("drain", false);
        }
        at.ifPresent(time -> body.put("schedule", time.iso()));
        timeout.ifPresent(seconds -> body.put("timeout", seconds));
        return body;
    }

    /** Restarts one member and returns the exit code: 1 if it did not answer, so that scripts do not assume success. */
    private int restart(Member member, Map<String, Object> body, boolean isScheduled) throws CtlException {
        String name = member.name();
        String url = MemberSelection.api(member) + "/restart";
        try {
            if (isScheduled
                    && selection.force
                    && !member.map("scheduled_restart").isEmpty()) {
                connector().api().send("DELETE", url, Optional.empty(), MemberApi.SHORT_TIMEOUT);
            }
            Answer answer = connector().api().send("POST", url, Optional.of(body), MemberApi.LONG_TIMEOUT);
            terminal()
                    .println(
                            switch (answer.status()) {
                                case 200 -> "Success: restart on member " + name;
                                case 202 -> "Success: restart scheduled on member " + name;
                                case 409 -> "Failed: another restart is already scheduled on member " + name;
                                default -> "Failed: restart for member " + name + ", " + answer.describe();
                            });
            connector().api().startFailure(MemberSelection.api(member), answer).ifPresent(why -> terminal()
                    .printError(name + ": " + why));
            return 0;
        } catch (IOException e) {
            terminal()
                    .printError("Error: no answer from member " + name + " (" + FailureMessages.of(e)
                            + "): check with 'regentctl list' whether it was restarted");
            return 1;
        }
    }
}
