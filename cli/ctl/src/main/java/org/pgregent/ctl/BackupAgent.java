package org.pgregent.ctl;

import java.io.IOException;
import java.time.Duration;
import java.util.HashMap;
import java.util.Map;
import java.util.Optional;
import org.pgregent.admin.protocol.ApiJson;
import org.pgregent.core.cluster.Json;
import org.pgregent.core.model.DynamicConfig;
import org.pgregent.ctl.client.ClusterState;
import org.pgregent.ctl.client.CtlException;
import org.pgregent.ctl.client.Member;
import org.pgregent.ctl.client.MemberApi;
import org.pgregent.host.net.FailureMessages;

/** Sends the requests of {@code backup}, {@code restore} and {@code upgrade} to one member. */
record BackupAgent(CtlCommand command, Member member) {

    private static final Duration TIMEOUT = Duration.ofSeconds(90);
    private static final Duration POLL = Duration.ofMillis(500);
    private static final int POLLS_MAX = 120;

    /** The member's agent could not be reached. */
    static final class NoAnswer extends CtlException {
        private static final long serialVersionUID = 1L;

        NoAnswer(String message) {
            super(message);
        }
    }

    static BackupAgent named(CtlCommand command, ClusterState state, String name) throws CtlException {
        return new BackupAgent(
                command,
                state.member(name)
                        .orElseThrow(() -> new CtlException(
                                name + " is not among the members: " + MemberSelection.names(state.members()))));
    }

    static BackupAgent leader(CtlCommand command, ClusterState state) throws CtlException {
        return new BackupAgent(
                command,
                state.leader()
                        .orElseThrow(() -> new CtlException("the cluster has no leader: see 'regentctl health'")));
    }

    Map<String, Object> ask(String action, Map<String, Object> fields) throws CtlException {
        return ask("/regent/backup", action, fields);
    }

    Map<String, Object> ask(String path, String action, Map<String, Object> fields) throws CtlException {
        Map<String, Object> request = new HashMap<>(fields);
        request.put("action", action);
        try {
            MemberApi.Answer answer = command.connector()
                    .api()
                    .send("POST", MemberSelection.api(member) + path, Optional.of(request), TIMEOUT);
            Map<String, Object> result = Json.object(answer.body())
                    .orElse(Map.of(
                            "error", answer.status() == 501 ? "it runs Patroni or an older agent" : answer.describe()));
            if (result.containsKey("error")) {
                throw new CtlException(member.name() + ": " + result.get("error"));
            }
            return result;
        } catch (IOException e) {
            throw new NoAnswer(member.name() + " does not answer (" + FailureMessages.of(e)
                    + "): repeat this command when it does");
        }
    }

    <T extends Record> T ask(String action, Class<T> answer) throws CtlException {
        try {
            return ApiJson.parse(ApiJson.text(ask(action, Map.of())), answer);
        } catch (IOException e) {
            throw new CtlException(
                    member.name() + " answers in an unknown format: install the same version of pgregent everywhere");
        }
    }

    /** Waits until the agent uses the repository with this ID, or none if it is empty. */
    void awaitRepository(String id) throws CtlException {
        for (int polls = 0; !id.equals(ask("jobs", Map.of()).get("id")); polls++) {
            if (polls == POLLS_MAX) {
                throw new CtlException(member.name() + " has not applied the configuration: see 'regentctl logs "
                        + member.name() + "'");
            }
            command.terminal().sleep(POLL);
        }
    }

    /** Starts a job, or finds it running, and shows its progress until it ends. */
    void run(String action, Map<String, Object> fields) throws CtlException {
        Map<String, Object> job = ask(action, fields);
        String name = String.valueOf(job.get("name"));
        command.terminal().println(member.name() + " is running the " + name + ". Ctrl-C stops only this display.");
        for (String shown = "Starting"; "running".equals(job.get("phase")); ) {
            if (!shown.equals(job.get("text"))) {
                shown = String.valueOf(job.get("text"));
                command.terminal().println("  " + shown);
            }
            command.terminal().sleep(POLL);
            job = new DynamicConfig(ask("jobs", Map.of())).section(action.equals("backup") ? "backup" : "restore");
            if (!name.equals(job.get("name"))) {
                throw new CtlException("the " + name + " was interrupted: repeat this command");
            }
        }
        if (!"done".equals(job.get("phase"))) {
            throw new CtlException("the " + name + " has failed: " + job.get("text"));
        }
        command.terminal().println(String.valueOf(job.get("text")));
    }
}
