package org.pgregent.operations.maintenance;

import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.function.Consumer;
import org.pgregent.admin.model.AdminException;
import org.pgregent.admin.model.ClusterMembers;
import org.pgregent.admin.model.Completed;
import org.pgregent.admin.model.FailedException;
import org.pgregent.admin.model.MemberStatus;
import org.pgregent.admin.model.Problem.Reason;
import org.pgregent.admin.model.RefusedException;
import org.pgregent.admin.model.RestartRequest;
import org.pgregent.admin.protocol.ApiJson;
import org.pgregent.admin.protocol.Endpoint;
import org.pgregent.admin.protocol.Transport;
import org.pgregent.core.model.Tags;
import org.pgregent.host.net.FailureMessages;
import org.pgregent.host.net.OwnThreads;
import org.pgregent.host.net.RestRequests;

/**
 * The PostgreSQL servers of a rolling restart. The members are asked directly, because their keys in the DCS lag. Only
 * Patroni's endpoints are needed, so {@code regentctl} can also use this class for members that run Patroni.
 */
public final class RestartedServers implements Nodes {
    private static final Duration STATUS_TIMEOUT = Duration.ofSeconds(5);
    private static final Duration RESTART_TIMEOUT = Duration.ofHours(1);
    private static final Duration STEP_TIMEOUT = Duration.ofMinutes(2);
    private static final Duration POLL = Duration.ofMillis(250);

    public interface Roster {
        ClusterMembers read() throws AdminException;
    }

    /** The fields of GET /patroni that a restart needs. */
    private record Status(
            String state, Optional<String> role, Optional<String> replicationState, boolean pendingRestart) {}

    /** The field of GET /regent/health/node that explains a failed start. */
    private record NodeHealth(Details details) {
        record Details(Optional<String> startFailure) {}
    }

    private final Roster roster;
    private final Transport transport;
    private final boolean drain;
    private final List<String> chosen;
    private final Set<String> outdated;
    private final Map<String, String> urls = new LinkedHashMap<>();
    private final Map<String, Status> statuses = new HashMap<>();

    /**
     * Throws if the requested restart cannot succeed. It also records all current members: if any of them disappears
     * later, the rolling restart stops, even if that member was not to be restarted.
     */
    public RestartedServers(Roster roster, Transport transport, RestartRequest request) throws AdminException {
        ClusterMembers cluster = roster.read();
        this.roster = roster;
        this.transport = transport;
        this.drain = !request.noDrain();
        this.chosen = admit(cluster, request);
        this.outdated = new HashSet<>(chosen);
        for (MemberStatus member : cluster.members()) {
            urls.put(
                    member.name(),
                    member.apiUrl()
                            .flatMap(RestRequests::baseOf)
                            .orElseThrow(() -> new RefusedException(member.name() + " has no valid REST API address")));
        }
    }

    /** Returns the members to restart. It does no I/O. */
    public static List<String> admit(ClusterMembers cluster, RestartRequest request) throws RefusedException {
        List<String> all = cluster.members().stream().map(MemberStatus::name).toList();
        if (!all.containsAll(request.members())) {
            throw new RefusedException(
                    Reason.NOT_FOUND, "not all of " + request.members() + " are among the members " + all);
        }
        if (cluster.paused()) {
            throw new RefusedException("the cluster is paused: run 'regentctl resume' first");
        }
        List<MemberStatus> chosen = cluster.members().stream()
                .filter(member ->
                        request.members().isEmpty() || request.members().contains(member.name()))
                .filter(member -> member.pendingRestart() || !request.onlyPending())
                .toList();
        if (chosen.stream().anyMatch(MemberStatus::leads) && !hasSuccessor(cluster)) {
            throw new RefusedException("no standby could take over: omit --rolling to restart the primary in place");
        }
        return chosen.stream().map(MemberStatus::name).toList();
    }

    public static boolean hasSuccessor(ClusterMembers cluster) {
        return cluster.members().stream().anyMatch(member -> !member.leads() && !new Tags(member.tags()).noFailover());
    }

    /** Restarts the servers, and fails if that has not applied all their parameters. */
    public Completed restart(Consumer<String> progress) throws AdminException, InterruptedException {
        Completed result = restartOnce(progress);
        List<String> pending =
                chosen.stream().filter(name -> statusOf(name).pendingRestart()).toList();
        if (!pending.isEmpty()) {
            throw new FailedException("a restart is still pending on " + String.join(", ", pending)
                    + ". If you have lowered a limit such as max_connections, it must first change on the"
                    + " primary: restart the primary without --rolling, then the standbys");
        }
        return result;
    }

    public Completed restartOnce(Consumer<String> progress) throws AdminException, InterruptedException {
        return new Rollout(this, progress).run(STEP_TIMEOUT, POLL);
    }

    @Override
    public List<Node> nodes() throws AdminException, InterruptedException {
        List<Node> nodes = new ArrayList<>();
        for (String name : urls.keySet()) {
            try {
                statuses.put(name, get(name, "/patroni", Status.class));
            } catch (IOException e) {
                throw new RefusedException(name + " does not answer: " + FailureMessages.of(e));
            }
            nodes.add(new Node(
                    name, outdated.contains(name), statusOf(name).state().equals("running")));
        }
        return nodes;
    }

    @Override
    public Members members(String node) throws AdminException {
        ClusterMembers cluster = roster.read();
        Set<String> streaming = new HashSet<>();
        statuses.forEach((name, status) -> {
            boolean restoresOnly = cluster.members().stream()
                    .anyMatch(member -> member.name().equals(name) && new Tags(member.tags()).noStream());
            if (restoresOnly || status.replicationState().equals(Optional.of("streaming"))) {
                streaming.add(name);
            }
        });
        return new Members(cluster.leader().map(MemberStatus::name), streaming, cluster.paused());
    }

    /** The role is a condition of the request, so a standby that has just been promoted is not restarted. */
    @Override
    public void renew(String node) throws AdminException, InterruptedException {
        Transport.Response answer = post(node, "/restart", Map.of("role", "replica"));
        if (answer.status() != 200) {
            throw Nodes.stepFailed("the restart of " + node + " failed, "
                    + startFailure(node).map(why -> "because of " + why).orElse(describe(answer)));
        }
        outdated.remove(node);
    }

    private Optional<String> startFailure(String node) throws InterruptedException {
        try {
            return get(node, "/regent/health/node", NodeHealth.class).details().startFailure();
        } catch (IOException runsPatroni) {
            return Optional.empty();
        }
    }

    @Override
    public String activity() {
        return "Restarting";
    }

    /** The switchover itself restarts a primary. A standby leader keeps running, and is restarted in the next step. */
    @Override
    public void switchOver(String leader) throws AdminException, InterruptedException {
        Transport.Response answer = post(
                leader, "/switchover", drain ? Map.of("leader", leader) : Map.of("leader", leader, "drain", false));
        if (answer.status() != 200) {
            // Status 412 is temporary: no candidate is eligible until a synchronous standby has been chosen.
            String reason = "the switchover from " + leader + " failed, " + describe(answer);
            throw answer.status() == 412 ? new RefusedException(reason) : Nodes.stepFailed(reason);
        }
        if (!statusOf(leader).role().equals(Optional.of("standby_leader"))) {
            outdated.remove(leader);
        }
    }

    private Status statusOf(String name) {
        return Objects.requireNonNull(statuses.get(name), name);
    }

    private static String describe(Transport.Response answer) {
        return "status code=" + answer.status() + ", (" + answer.body() + ")";
    }

    private <T> T get(String node, String path, Class<T> type) throws IOException, InterruptedException {
        return ApiJson.parse(
                transport
                        .send(Endpoint.Method.GET, urls.get(node) + path, Optional.empty(), STATUS_TIMEOUT)
                        .body(),
                type);
    }

    private Transport.Response post(String node, String path, Map<String, Object> body)
            throws AdminException, InterruptedException {
        if (Thread.interrupted()) {
            throw new InterruptedException();
        }
        if (!urls.containsKey(node)) {
            throw Nodes.stepFailed(node + " has joined the cluster during the restart");
        }
        // The member completes this step even if this thread stops waiting for it. A cancellation therefore takes
        // effect only after the step, so that no other restart can begin in the meantime.
        CompletableFuture<Transport.Response> response = new CompletableFuture<>();
        OwnThreads.start("restart-step", () -> {
            try {
                response.complete(transport.send(
                        Endpoint.Method.POST, urls.get(node) + path, Optional.of(ApiJson.text(body)), RESTART_TIMEOUT));
            } catch (IOException | InterruptedException | RuntimeException e) {
                response.completeExceptionally(e);
            }
        });
        try {
            return response.join();
        } catch (CompletionException e) {
            throw Nodes.stepFailed(node + " did not answer POST " + path + ": "
                    + FailureMessages.of(Objects.requireNonNullElse(e.getCause(), e)));
        }
    }
}
