package org.pgregent.rest;

import java.io.IOException;
import java.net.InetAddress;
import java.time.Duration;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import org.pgregent.core.cluster.Json;
import org.pgregent.operations.dispatch.Audit;
import org.pgregent.rest.RestApi.Reply;

/** Authorizes, validates and dispatches the REST requests that modify state. */
final class ChangeApi {

    interface Body {
        Optional<String> read() throws IOException;
    }

    private static final Set<Route> WITHOUT_BODY =
            Set.of(Route.CANCEL_SWITCHOVER, Route.CANCEL_RESTART, Route.RELOAD, Route.SIGTERM);

    /** The requests whose body is optional. Other requests that have a body need a non-empty JSON object. */
    private static final Set<Route> BODY_OPTIONAL = Set.of(Route.RESTART, Route.REINITIALIZE);

    /** The requests that become events. {@link ConfigApi} records its own, with the difference. */
    private static final Set<Route> RECORDED = Set.of(
            Route.SWITCHOVER,
            Route.CANCEL_SWITCHOVER,
            Route.FAILOVER,
            Route.RESTART,
            Route.CANCEL_RESTART,
            Route.REINITIALIZE,
            Route.RELOAD);

    private final Audit audit;
    private final AccessControl access;
    private final HandoverApi handovers;
    private final ConfigApi configuration;
    private final OperationsApi operations;

    ChangeApi(
            AccessControl access,
            HandoverApi handovers,
            ConfigApi configuration,
            OperationsApi operations,
            Audit audit) {
        this.audit = audit;
        this.operations = operations;
        this.access = access;
        this.handovers = handovers;
        this.configuration = configuration;
    }

    Reply change(String method, String path, InetAddress from, Optional<String> authorization, Body body)
            throws IOException, InterruptedException {
        return change(method, path, new Caller(from, authorization, false), body);
    }

    /** Reads the body only after authorizing the caller. May block until the operation has finished. */
    Reply change(String method, String path, Caller caller, Body body) throws IOException, InterruptedException {
        Optional<Route> route = Route.of(method, path);
        if (route.isEmpty()) {
            return Reply.unsupported(method);
        }
        Optional<Reply> refusal = access.refusal(route.get(), caller);
        if (refusal.isPresent()) {
            return refusal.get();
        }
        Route endpoint = route.get();
        if (WITHOUT_BODY.contains(endpoint)) {
            return runAndRecord(endpoint, Map.of(), caller);
        }
        boolean optional = BODY_OPTIONAL.contains(endpoint);
        Optional<String> text = body.read();
        if (optional && text.orElse("").isBlank()) {
            text = Optional.of("{}");
        }
        if (text.isEmpty()) {
            return Reply.page(411, "Length Required");
        }
        Optional<Map<String, Object>> fields = Json.object(text.get()).filter(object -> optional || !object.isEmpty());
        return fields.isEmpty() ? Reply.page(400, "Bad Request") : runAndRecord(endpoint, fields.get(), caller);
    }

    private Reply runAndRecord(Route route, Map<String, Object> fields, Caller caller) throws InterruptedException {
        long began = System.nanoTime();
        Reply reply = run(route, fields, caller);
        if (RECORDED.contains(route)) {
            audit.request(
                    route.method + " " + route.path,
                    reply.status(),
                    Duration.ofNanos(System.nanoTime() - began),
                    caller.description());
        }
        return reply;
    }

    private Reply run(Route route, Map<String, Object> fields, Caller caller) throws InterruptedException {
        return switch (route) {
            case SWITCHOVER -> handovers.submit("switchover", fields);
            case FAILOVER -> handovers.submit("failover", fields);
            case CANCEL_SWITCHOVER -> handovers.cancel();
            case RESTART -> operations.restart(fields);
            case CANCEL_RESTART -> operations.cancelRestart();
            case REINITIALIZE -> operations.reinitialize(fields);
            case RELOAD -> operations.reload();
            case PATCH_CONFIG -> configuration.patch(fields, access.requiresAuthentication(), caller.description());
            case PUT_CONFIG -> configuration.put(fields, access.requiresAuthentication(), caller.description());
            case FAILSAFE -> operations.failsafe(fields);
            case SIGTERM -> Reply.text(202, "shutdown scheduled");
            case CITUS, MPP -> Reply.text(200, "OK");
            default -> Reply.unsupported(route.method);
        };
    }
}
