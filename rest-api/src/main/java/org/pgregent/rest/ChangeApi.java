package org.pgregent.rest;

import java.io.IOException;
import java.net.InetAddress;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import org.pgregent.core.cluster.Json;
import org.pgregent.rest.RestApi.Reply;

/** Authorizes, validates and dispatches the REST requests that modify state. */
final class ChangeApi {

    interface Body {
        Optional<String> read() throws IOException;
    }

    private interface RequestAction {
        Reply run(Map<String, Object> fields) throws InterruptedException;
    }

    private static final Set<String> WITHOUT_BODY =
            Set.of("DELETE switchover", "DELETE restart", "POST reload", "POST sigterm");

    /** The requests whose body is optional. Other requests that have a body need a non-empty JSON object. */
    private static final Set<String> BODY_OPTIONAL = Set.of("POST restart", "POST reinitialize");

    private final AccessControl access;
    private final HandoverApi handovers;
    private final ConfigApi configuration;
    private final OperationsApi operations;

    ChangeApi(AccessControl access, HandoverApi handovers, ConfigApi configuration, OperationsApi operations) {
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
        Optional<Reply> refusal = refusal(method, path, caller);
        if (refusal.isPresent()) {
            return refusal.get();
        }
        String endpoint = endpoint(method, path);
        RequestAction action = actionFor(endpoint).orElseThrow();
        if (WITHOUT_BODY.contains(endpoint)) {
            return action.run(Map.of());
        }
        boolean optional = BODY_OPTIONAL.contains(endpoint);
        Optional<String> text = body.read().or(() -> optional ? Optional.of("{}") : Optional.empty());
        if (text.isEmpty()) {
            return Reply.page(411, "Length Required");
        }
        Optional<Map<String, Object>> fields = Json.object(text.get().isBlank() && optional ? "{}" : text.get())
                .filter(object -> optional || !object.isEmpty());
        return fields.isEmpty() ? Reply.page(400, "Bad Request") : action.run(fields.get());
    }

    /** Returns the reply if the endpoint does not exist, or if the caller may not use it. */
    Optional<Reply> refusal(String method, String path, Caller caller) {
        String endpoint = endpoint(method, path);
        if (actionFor(endpoint).isEmpty()) {
            return Optional.of(Reply.unsupported(method));
        }
        return endpoint.equals("POST failsafe") ? access.refusalOfFailsafe(caller) : access.refusal(caller);
    }

    private static String endpoint(String method, String path) {
        return method + " " + RestApi.firstSegment(path);
    }

    private Optional<RequestAction> actionFor(String endpoint) {
        return switch (endpoint) {
            case "POST switchover" -> Optional.of(fields -> handovers.submit("switchover", fields));
            case "POST failover" -> Optional.of(fields -> handovers.submit("failover", fields));
            case "DELETE switchover" -> Optional.of(fields -> handovers.cancel());
            case "POST restart" -> Optional.of(operations::restart);
            case "DELETE restart" -> Optional.of(fields -> operations.cancelRestart());
            case "POST reinitialize" -> Optional.of(operations::reinitialize);
            case "POST reload" -> Optional.of(fields -> operations.reload());
            case "PATCH config" -> Optional.of(fields -> configuration.patch(fields, access.requiresAuthentication()));
            case "PUT config" -> Optional.of(fields -> configuration.put(fields, access.requiresAuthentication()));
            case "POST failsafe" -> Optional.of(operations::failsafe);
            // Patroni uses this endpoint only for its tests on Windows; elsewhere it replies and does nothing.
            case "POST sigterm" -> Optional.of(fields -> Reply.text(202, "shutdown scheduled"));
            // These endpoints carry Citus cluster events. Citus is not supported, so they are only acknowledged.
            case "POST citus", "POST mpp" -> Optional.of(fields -> Reply.text(200, "OK"));
            default -> Optional.empty();
        };
    }
}
