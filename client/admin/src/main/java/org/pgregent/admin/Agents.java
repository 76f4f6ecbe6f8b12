package org.pgregent.admin;

import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.stream.Collectors;
import org.pgregent.admin.model.AdminException;
import org.pgregent.admin.model.Problem.Reason;
import org.pgregent.admin.model.RefusedException;
import org.pgregent.admin.protocol.AgentClient;
import org.pgregent.admin.protocol.Call;
import org.pgregent.admin.protocol.Endpoint;
import org.pgregent.admin.protocol.Endpoints;
import org.pgregent.admin.protocol.Transport;

/** Tries the agents in turn until one answers a request. The agent that answered most recently is tried first. */
final class Agents {
    private static final Duration QUICK = Duration.ofSeconds(20);

    /** The timeout for slow requests. It is longer than an agent's own timeout for forwarding a request to a member. */
    private static final Duration SLOW = Duration.ofSeconds(120);

    /** After these refusals, another agent may still accept the request. */
    private static final Set<Reason> OF_ONE_AGENT = Set.of(Reason.UNAVAILABLE, Reason.UNSUPPORTED, Reason.FORBIDDEN);

    private final List<AgentClient> all;
    private volatile int preferred;

    Agents(List<String> urls, Transport transport) {
        this.all =
                urls.stream().map(url -> new AgentClient(transport, url, url)).toList();
    }

    boolean useTls() {
        return all.stream().allMatch(agent -> agent.url().startsWith("https:"));
    }

    <Q extends Record, R extends Record> R send(Endpoint<Q, R> endpoint, Call<Q> call)
            throws AdminException, InterruptedException {
        boolean slow = endpoint.method() == Endpoint.Method.POST
                || endpoint.equals(Endpoints.BACKUPS)
                || endpoint.equals(Endpoints.REPORT);
        List<RefusedException> refusals = new ArrayList<>();
        int first = preferred;
        for (int i = 0; i < all.size(); i++) {
            int index = (first + i) % all.size();
            try {
                R response = all.get(index).send(endpoint, call, slow ? SLOW : QUICK);
                preferred = index;
                return response;
            } catch (RefusedException e) {
                if (!OF_ONE_AGENT.contains(e.reason())) {
                    throw e;
                }
                refusals.add(e);
            }
        }
        throw combined(refusals);
    }

    private static RefusedException combined(List<RefusedException> refusals) {
        boolean mayPass = refusals.stream().anyMatch(each -> each.reason() == Reason.UNAVAILABLE);
        RefusedException combined = new RefusedException(
                mayPass ? Reason.UNAVAILABLE : refusals.get(0).reason(),
                refusals.stream().map(Exception::getMessage).distinct().collect(Collectors.joining("; ")));
        combined.initCause(refusals.get(0));
        return combined;
    }
}
