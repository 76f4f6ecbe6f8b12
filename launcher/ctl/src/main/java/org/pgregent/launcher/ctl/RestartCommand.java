package org.pgregent.launcher.ctl;

import java.io.IOException;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.regex.Pattern;
import org.pgregent.core.model.ScheduledTime;
import org.pgregent.launcher.ctl.MemberApi.Answer;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;

/** PostgreSQL anew, by its agent. */
@Command(
        name = "restart",
        description = {
            "Restart PostgreSQL on members, one after the other, now or at a time. The agents stay, and no other node takes over.",
            "",
            "The leader's restart keeps writes waiting: to restart everything, do the replicas, switch over, and do the last one."
        },
        footer = {
            "",
            "  regentctl restart main --pending                 only members with a pending restart",
            "  regentctl restart main -r replica --force        all replicas, for scripts",
            "  regentctl restart main node1 --scheduled 2030-01-31T03:00"
        })
final class RestartCommand extends CtlCommand {

    private static final Pattern VERSION = Pattern.compile("\\d+\\.\\d+(\\.\\d+)?");

    @Mixin
    private Selection selection = new Selection();

    @Option(names = "--any", description = "Only one of them, whichever.")
    private boolean any;

    @Option(
            names = "--scheduled",
            paramLabel = "TIME",
            description = "When, as in 2030-01-31T03:00; without a zone, in this machine's.")
    private Optional<String> scheduled = Optional.empty();

    @Option(
            names = "--pg-version",
            paramLabel = "VERSION",
            description = "Only where PostgreSQL is older than this, such as 15.13.")
    private Optional<String> version = Optional.empty();

    @Option(names = "--pending", description = "Only where a changed parameter waits for a restart.")
    private boolean pending;

    @Option(
            names = "--timeout",
            paramLabel = "SECONDS",
            description = "When a leader is not back by then, another may take over.")
    private Optional<String> timeout = Optional.empty();

    @Override
    int run() throws CtlException {
        Cluster cluster = cluster(Optional.of(selection.cluster));
        ClusterState state = Selection.shown(terminal(), cluster, selection.cluster);
        List<Member> chosen = selection.of(state);
        chosen = any ? chosen.subList(0, 1) : chosen;
        Optional<ScheduledTime> at = time();
        if (pending && at.isEmpty()) {
            chosen = chosen.stream()
                    .filter(member -> Boolean.TRUE.equals(member.fields().get("pending_restart")))
                    .toList();
            if (chosen.isEmpty() && !selection.force) {
                terminal().say("No change waits for a restart on these members.");
                return 0;
            }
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

    private Optional<ScheduledTime> time() throws CtlException {
        String question = "When should the restart take place (e.g. " + Times.example(terminal()) + ") ";
        return Times.parse(
                scheduled.isPresent() || selection.force
                        ? scheduled.orElse("now")
                        : terminal().ask(question, Optional.of("now")),
                terminal());
    }

    private void confirm(List<Member> chosen, Optional<ScheduledTime> at) throws CtlException {
        if (selection.force) {
            return;
        }
        String names = Selection.names(chosen);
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
                        .ask("Restart if the PostgreSQL version is less than provided (e.g. 9.5.2) ", Optional.of(""));
        if (!older.isEmpty()) {
            if (!VERSION.matcher(older).matches()) {
                throw new CtlException("Invalid PostgreSQL version: " + older);
            }
            body.put("postgres_version", older);
        }
        at.ifPresent(time -> body.put("schedule", time.iso()));
        timeout.ifPresent(seconds -> body.put("timeout", seconds));
        return body;
    }

    /** Returns 1 if no member answered, so that a script does not take it for done. */
    private int restart(Member member, Map<String, Object> body, boolean later) throws CtlException {
        String name = member.name();
        String url = Selection.api(member) + "/restart";
        try {
            if (later && selection.force && !member.map("scheduled_restart").isEmpty()) {
                links().api().send("DELETE", url, Optional.empty(), MemberApi.QUICK);
            }
            Answer answer = links().api().send("POST", url, Optional.of(body), MemberApi.PATIENT);
            terminal()
                    .say(
                            switch (answer.status()) {
                                case 200 -> "Success: restart on member " + name;
                                case 202 -> "Success: restart scheduled on member " + name;
                                case 409 -> "Failed: another restart is already scheduled on member " + name;
                                default -> "Failed: restart for member " + name + ", " + answer.words();
                            });
            return 0;
        } catch (IOException e) {
            terminal()
                    .complain("Error: no answer from member " + name + " (" + Reasons.of(e)
                            + "): look with list whether it was restarted");
            return 1;
        }
    }
}
