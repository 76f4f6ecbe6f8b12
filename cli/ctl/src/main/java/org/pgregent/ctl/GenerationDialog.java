package org.pgregent.ctl;

import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import org.pgregent.core.model.DynamicConfig;
import org.pgregent.core.model.GenerationKey;
import org.pgregent.core.model.GenerationKey.Stage;
import org.pgregent.core.model.GenerationKeyFormat;
import org.pgregent.core.model.GenerationView;
import org.pgregent.core.model.MemberView;
import org.pgregent.ctl.client.ClusterState;
import org.pgregent.ctl.client.CtlException;
import org.pgregent.ctl.client.Member;
import org.pgregent.rest.GenerationApi;

/** The parts that {@code restore --replace-cluster} and {@code upgrade} share. */
record GenerationDialog(CtlCommand command, ClusterState state) {
    static final String CLONED_LATER = "it will be cloned when it returns";

    private static final Duration POLL = Duration.ofMillis(500);
    private static final int FAILED_POLLS_MAX = 60;

    Map<String, Object> ask(Member member, String action, Map<String, Object> fields) throws CtlException {
        return new BackupAgent(command, member).ask(GenerationApi.PATH, action, fields);
    }

    /** Any member reads and writes the key, and the leader is the most likely to be busy or lost. */
    Map<String, Object> askAny(String action) throws CtlException {
        return askAny(action, Map.of());
    }

    Map<String, Object> askAny(String action, Map<String, Object> fields) throws CtlException {
        CtlException last = new CtlException("the cluster has no members: see 'regentctl health'");
        List<Member> members = new ArrayList<>(state.leaderFirst());
        Collections.reverse(members);
        for (Member member : members) {
            try {
                return ask(member, action, fields);
            } catch (CtlException e) {
                last = e;
            }
        }
        throw last;
    }

    static GenerationKey key(Map<String, Object> answer) {
        return GenerationKeyFormat.read(new DynamicConfig(answer).section("key"));
    }

    static List<String> strings(Map<String, Object> answer, String field) {
        return answer.get(field) instanceof List<?> list
                ? list.stream().map(String::valueOf).toList()
                : List.of();
    }

    /**
     * Returns the members, the leader first, without those whose agent has been stopped. Such a member's key remains
     * until its lease expires.
     *
     * @param consequence what the operator is told about each stopped member
     */
    List<Member> runningMembers(String consequence) throws CtlException {
        List<Member> running = new ArrayList<>();
        for (Member member : state.leaderFirst()) {
            try {
                ask(member, "inspect", Map.of());
                running.add(member);
            } catch (BackupAgent.NoAnswer e) {
                if (!MemberView.isDown(member.text("state").orElse(""))) {
                    throw new CtlException(e.getMessage() + ", or when it has left 'regentctl list'");
                }
                command.terminal().println(member.name() + " is stopped, so " + consequence + ".");
            }
        }
        return running;
    }

    /** Adds to a request which members get the new data, so that the agents do exactly that, or nothing. */
    Map<String, Object> withMembers(List<Member> members, Map<String, Object> fields) {
        List<Member> cloned = new ArrayList<>(state.members());
        cloned.removeAll(members);
        Map<String, Object> request = new HashMap<>(fields);
        request.put("members", members.stream().map(Member::name).toList());
        request.put("cloned", cloned.stream().map(Member::name).toList());
        return request;
    }

    /** Returns the running members. Fails unless each knows of generations, and can exchange its directories. */
    List<Member> requireAbleMembers() throws CtlException {
        List<Member> members = runningMembers(CLONED_LATER);
        for (Member member : members) {
            List<String> obstacles = strings(ask(member, "inspect", Map.of()), "obstacles");
            if (!obstacles.isEmpty()) {
                throw new CtlException(member.name() + ": " + String.join("; ", obstacles) + ". Nothing was changed");
            }
        }
        return members;
    }

    void warnOfPlainTransfer() throws CtlException {
        if (state.members().size() > 1 && !command.connector().config().flag("restapi.verify_members")) {
            command.terminal()
                    .println(
                            "The agents will send each other database files. Without TLS and restapi.verify_members, others on the network can read or change them.");
        }
    }

    /** There is no option to skip this, so that no script discards commits by accident. */
    void confirmName() throws CtlException {
        if (!command.terminal()
                .prompt("Type the cluster's name to continue", Optional.empty())
                .equals(state.scope())) {
            throw new CtlException("the cluster's name is " + state.scope() + ". Nothing was changed");
        }
    }

    /** Shows the progress until the change has ended, and returns its key. Throws if it was aborted. */
    GenerationKey follow(GenerationKey requested) throws CtlException {
        String what = "the " + requested.kind().description();
        command.terminal().println("The agents are carrying out " + what + ". Ctrl-C stops only this display.");
        Set<String> shown = new HashSet<>();
        for (int failures = 0; ; command.terminal().sleep(POLL)) {
            Map<String, Object> answer;
            try {
                answer = askAny("status");
                failures = 0;
            } catch (CtlException e) {
                if (++failures == FAILED_POLLS_MAX) {
                    throw e;
                }
                continue;
            }
            GenerationKey key = key(answer);
            if (key.change() != requested.change()) {
                throw new CtlException("the DCS no longer knows of " + what + ": see 'regentctl health'");
            } else if (key.stage() == Stage.ABORTED) {
                throw new CtlException(what + " was aborted, and the cluster goes on with its data as it was: "
                        + key.progress().reason());
            } else if (key.stage() == Stage.DONE) {
                return key;
            }
            progress(answer).stream().filter(shown::add).forEach(line -> command.terminal()
                    .println("  " + line));
        }
    }

    static List<String> progress(Map<String, Object> answer) {
        GenerationKey key = key(answer);
        List<String> lines = new ArrayList<>(List.of(
                switch (key.stage()) {
                    case PREPARING -> "Preparing, while clients work";
                    case CONVERTING -> "The primary is stopped";
                    case COMMITTED, STARTING -> "Committed; starting the new data";
                    case JOINING, DONE, ABORTED, UNKNOWN -> "Waiting for the standbys";
                }));
        DynamicConfig members = new DynamicConfig(new DynamicConfig(answer).section("members"));
        members.document().keySet().forEach(name -> GenerationView.of(members.section(name))
                .workFor(key.change())
                .map(work -> work.text().isEmpty() && work.data().isPresent() ? "has the new data" : work.text())
                .filter(text -> !text.isEmpty())
                .ifPresent(text -> lines.add("  " + name + ": " + text)));
        return lines;
    }

    void cancel() throws CtlException {
        command.terminal()
                .println("The " + key(askAny("cancel")).kind().description()
                        + " is canceled. The cluster goes on with its data as it was.");
    }

    /** A directory with a remark is a whole database, and may have commits that no other has, so the operator is always asked. */
    void discardFormer(boolean confirmed) throws CtlException {
        List<Member> members = runningMembers("it keeps any old data directory until you repeat this command");
        List<String> found = new ArrayList<>();
        for (Member member : members) {
            strings(ask(member, "inspect", Map.of()), "former")
                    .forEach(directory -> found.add("  " + member.name() + ": " + directory));
        }
        found.forEach(command.terminal()::println);
        if (!found.isEmpty()
                && (!confirmed || found.stream().anyMatch(line -> line.endsWith(")")))
                && !command.terminal().confirm("Delete these directories for good?")) {
            throw new CtlException.Aborted();
        }
        for (Member member : members) {
            ask(member, "discard-former", Map.of());
        }
        command.terminal().println("No former data is left on " + MemberSelection.names(members) + ".");
    }
}
