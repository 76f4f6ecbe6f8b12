package org.pgregent.ctl.rollout;

import java.io.IOException;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import org.pgregent.core.cluster.Json;
import org.pgregent.core.model.Tags;
import org.pgregent.ctl.client.Cluster;
import org.pgregent.ctl.client.ClusterState;
import org.pgregent.ctl.client.CtlException;
import org.pgregent.ctl.client.Member;
import org.pgregent.ctl.client.MemberApi;
import org.pgregent.ctl.client.MemberApi.Answer;
import org.pgregent.host.net.FailureMessages;

/** The PostgreSQL servers of a rolling restart. The members are asked directly, because their keys in the DCS lag. */
public final class RestartedServers implements Nodes {

    private final Cluster cluster;
    private final MemberApi api;
    private final boolean drain;
    private final Map<String, String> urls = new LinkedHashMap<>();
    private final Set<String> outdated = new HashSet<>();
    private final Map<String, Map<String, Object>> statuses = new HashMap<>();

    /** A member of {@code all} that disappears stops the restart, even if it is not among the {@code chosen}. */
    public RestartedServers(Cluster cluster, MemberApi api, List<Member> all, List<Member> chosen, boolean drain) {
        this.cluster = cluster;
        this.api = api;
        this.drain = drain;
        all.forEach(member -> urls.put(member.name(), member.api().orElse("")));
        chosen.forEach(member -> outdated.add(member.name()));
    }

    @Override
    public List<Node> nodes() throws CtlException {
        List<Node> nodes = new ArrayList<>();
        for (String name : urls.keySet()) {
            try {
                statuses.put(
                        name,
                        Json.object(api.get(urls.get(name) + "/patroni").body()).orElse(Map.of()));
            } catch (IOException e) {
                throw new CtlException(name + " does not answer: " + FailureMessages.of(e));
            }
            nodes.add(new Node(
                    name,
                    outdated.contains(name),
                    "running".equals(statuses.get(name).get("state"))));
        }
        return nodes;
    }

    @Override
    public Members members(String node) throws CtlException {
        ClusterState state = cluster.state();
        Set<String> streaming = new HashSet<>();
        statuses.forEach((name, status) -> {
            boolean restoresOnly = state.member(name)
                    .filter(member -> new Tags(member.tags()).noStream())
                    .isPresent();
            if (restoresOnly || "streaming".equals(status.get("replication_state"))) {
                streaming.add(name);
            }
        });
        return new Members(state.leader().map(Member::name), streaming, state.paused());
    }

    /** The role is a condition of the request, so a standby that has just been promoted is not restarted. */
    @Override
    public void renew(String node) throws CtlException {
        Answer answer = post(node, "/restart", Map.of("role", "replica"));
        if (!answer.isOk()) {
            throw new StepFailed("the restart of " + node + " failed, "
                    + api.startFailure(urls.getOrDefault(node, ""), answer)
                            .map(why -> "because of " + why)
                            .orElse(answer.describe()));
        }
        outdated.remove(node);
    }

    @Override
    public String activity() {
        return "Restarting";
    }

    /** The switchover itself restarts a primary. A standby leader keeps running, and is restarted in the next step. */
    @Override
    public void switchOver(String leader) throws CtlException {
        Answer answer = post(
                leader, "/switchover", drain ? Map.of("leader", leader) : Map.of("leader", leader, "drain", false));
        if (!answer.isOk()) {
            // Status 412 is temporary: no candidate is eligible until a synchronous standby has been chosen.
            String reason = "the switchover from " + leader + " failed, " + answer.describe();
            throw answer.status() == 412 ? new CtlException(reason) : new StepFailed(reason);
        }
        if (!"standby_leader".equals(statuses.getOrDefault(leader, Map.of()).get("role"))) {
            outdated.remove(leader);
        }
    }

    /** Returns the members that reported a pending restart when they were last asked. */
    public List<String> stillPending() {
        return urls.keySet().stream()
                .filter(name -> statuses.getOrDefault(name, Map.of()).containsKey("pending_restart"))
                .toList();
    }

    private Answer post(String node, String path, Map<String, Object> body) throws CtlException {
        try {
            return api.send("POST", urls.get(node) + path, Optional.of(body), MemberApi.LONG_TIMEOUT);
        } catch (IOException e) {
            throw new StepFailed(node + " did not answer POST " + path + ": " + FailureMessages.of(e));
        }
    }
}
