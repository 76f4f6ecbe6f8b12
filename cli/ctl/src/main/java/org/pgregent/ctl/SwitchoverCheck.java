package org.pgregent.ctl;

import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.pgregent.core.cluster.Json;
import org.pgregent.ctl.client.ClusterState;
import org.pgregent.ctl.client.CtlException;
import org.pgregent.ctl.client.Member;
import org.pgregent.ctl.client.MemberApi;
import org.pgregent.ctl.client.MemberApi.Answer;
import org.pgregent.ctl.console.Terminal;
import org.pgregent.host.net.FailureMessages;

/** Implements {@code switchover --check}: asks the leader about the candidates, and every member about the drain. */
final class SwitchoverCheck {

    private final Terminal terminal;
    private final MemberApi api;
    private final List<String> obstacles = new ArrayList<>();

    SwitchoverCheck(Terminal terminal, MemberApi api) {
        this.terminal = terminal;
        this.api = api;
    }

    /** Returns the exit code. */
    int run(ClusterState state, Optional<String> expectedLeader, Optional<String> candidate, boolean drain)
            throws CtlException {
        Member leader = state.leader().orElseThrow(() -> new CtlException("This cluster has no leader"));
        expectedLeader
                .filter(name -> !name.equals(leader.name()))
                .ifPresent(name -> obstacles.add(name + " is not the leader"));
        List<Map<?, ?>> candidates = list(get(leader, "/regent/explain"), "candidates").stream()
                .<Map<?, ?>>map(Map.class::cast)
                .filter(each -> !leader.name().equals(each.get("name")))
                .filter(each -> candidate.isEmpty() || candidate.get().equals(each.get("name")))
                .toList();
        if (candidates.stream().noneMatch(each -> Boolean.TRUE.equals(each.get("eligible")))) {
            obstacles.add(candidate.orElse("no member") + (candidate.isPresent() ? " is not" : " is")
                    + " known to be eligible to become the leader");
            candidates.forEach(each -> obstacles.add(each.get("name") + ": " + each.get("because")));
        }
        for (Member member : drain ? state.members() : List.<Member>of()) {
            Map<String, Object> response = get(member, "/regent/drain");
            list(response, "obstacles").forEach(text -> obstacles.add(member.name() + ": " + text));
            list(response, "notes").forEach(text -> terminal.println("Note: " + member.name() + ": " + text));
        }
        obstacles.forEach(text -> terminal.println("In the way: " + text));
        if (obstacles.isEmpty()) {
            terminal.println("Nothing is in the way of a switchover from " + leader.name() + ".");
        }
        return obstacles.isEmpty() ? 0 : 1;
    }

    private Map<String, Object> get(Member member, String path) throws CtlException {
        try {
            Answer answer = api.get(MemberSelection.api(member) + path);
            Map<String, Object> document = Json.object(answer.body()).orElse(Map.of());
            // Patroni answers every unknown path with its status.
            if (document.containsKey("patroni")) {
                terminal.println("Note: " + member.name() + " runs Patroni, which neither drains nor answers " + path);
            } else if (!answer.isOk()) {
                obstacles.add(member.name() + " did not answer " + path + ", " + answer.describe());
            }
            return document;
        } catch (IOException e) {
            obstacles.add(member.name() + " is not reachable: " + FailureMessages.of(e));
            return Map.of();
        }
    }

    private static List<?> list(Map<String, Object> document, String key) {
        return document.get(key) instanceof List<?> items ? items : List.of();
    }
}
