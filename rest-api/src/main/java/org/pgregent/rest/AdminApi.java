package org.pgregent.rest;

import java.io.IOException;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.pgregent.admin.model.AdminException;
import org.pgregent.admin.model.OperationStatus;
import org.pgregent.admin.model.Problem;
import org.pgregent.admin.model.Problem.Reason;
import org.pgregent.admin.model.RefusedException;
import org.pgregent.admin.protocol.ApiJson;
import org.pgregent.admin.protocol.Call;
import org.pgregent.admin.protocol.Endpoint;
import org.pgregent.admin.protocol.Endpoint.Empty;
import org.pgregent.admin.protocol.Endpoints;
import org.pgregent.core.model.NodeName;
import org.pgregent.operations.dispatch.Handlers;
import org.pgregent.rest.RestApi.Reply;

/** Translates between HTTP and the {@link Handlers} of the administration API. Thread-safe. */
record AdminApi(NodeName me, Handlers handlers, AccessControl access) {
    private static final String JSON = "application/json";

    /**
     * Runs a request and blocks until its handler returns. The client must already be authorized as an administrator.
     */
    Reply answer(String method, String path, Map<String, String> query, Caller caller, ChangeApi.Body body)
            throws InterruptedException {
        try {
            for (Endpoint<?, ?> endpoint : handlers.endpoints()) {
                Matcher match = Pattern.compile(endpoint.path().replace(Endpoint.ID, "([^/]+)"))
                        .matcher(path);
                if (endpoint.method().name().equals(method) && match.matches()) {
                    Optional<String> id = match.groupCount() == 0 ? Optional.empty() : Optional.of(match.group(1));
                    return answer(endpoint, id, new TreeMap<>(query), caller, body);
                }
            }
            throw new RefusedException(
                    Reason.NOT_FOUND,
                    "this agent has no action " + method + " " + path + ": see docs/api-reference.md");
        } catch (AdminException e) {
            return reply(e.problem());
        }
    }

    private <Q extends Record, R extends Record> Reply answer(
            Endpoint<Q, R> endpoint,
            Optional<String> idInPath,
            Map<String, String> query,
            Caller caller,
            ChangeApi.Body body)
            throws AdminException, InterruptedException {
        if (endpoint.access() == Endpoint.Access.AUTHENTICATED && !access.requiresAuthentication()) {
            throw new RefusedException(
                    Reason.FORBIDDEN, "this request needs a password: set restapi.authentication on this node");
        }
        Optional<String> only = Optional.ofNullable(query.remove(Call.ONLY_PARAMETER));
        if (only.isPresent() && !only.get().equals(me.value())) {
            throw new RefusedException(
                    Reason.UNAVAILABLE, "the member at this address is " + me + ", not " + only.get());
        }
        Optional<String> id =
                endpoint.startsOperation() ? Optional.ofNullable(query.remove(Call.ID_PARAMETER)) : Optional.empty();
        // The sender's address is always named, because anybody could claim to forward a request.
        String sender = Optional.ofNullable(query.remove(Call.CALLER_PARAMETER))
                .map(HandoverApi::printable)
                .map(first -> first.endsWith(" at " + caller) ? first : first + " through " + caller)
                .orElseGet(caller::description);
        Call<Q> call;
        try {
            call = new Call<>(request(endpoint, idInPath, query, body), id, only, Optional.of(sender));
        } catch (IOException | IllegalArgumentException e) {
            throw new RefusedException(Reason.INVALID, String.valueOf(e.getMessage()));
        }
        R response = handlers.call(endpoint, call);
        Reply reply = new Reply(endpoint.successStatus(), JSON, ApiJson.text(response) + "\n");
        if (endpoint.startsOperation() && response instanceof OperationStatus operation) {
            return reply.with(Map.of("Location", Endpoints.OPERATION.path().replace(Endpoint.ID, operation.id())));
        }
        return reply;
    }

    private static <Q extends Record> Q request(
            Endpoint<Q, ?> endpoint, Optional<String> idInPath, Map<String, String> query, ChangeApi.Body body)
            throws RefusedException, IOException {
        String json = body.read().filter(text -> !text.isBlank()).orElse("{}");
        if (endpoint.hasBody()) {
            if (!query.isEmpty()) {
                throw new RefusedException(
                        Reason.INVALID, "the parameters " + query.keySet() + " are unknown: send the fields as JSON");
            }
            return ApiJson.parseRequest(json, endpoint.request());
        }
        ApiJson.parseRequest(json, Empty.class);
        idInPath.ifPresent(id -> query.put("id", id));
        return ApiJson.parseRequest(ApiJson.text(query), endpoint.request());
    }

    /** Converts a plain-text error, such as the reply to a wrong password, to this API's JSON error format. */
    static Reply asProblem(Reply reply) {
        if (reply.type().equals(JSON)) {
            return reply;
        }
        Reason reason =
                switch (reply.status()) {
                    case 401 -> Reason.UNAUTHENTICATED;
                    case 403 -> Reason.FORBIDDEN;
                    case 503 -> Reason.UNAVAILABLE;
                    default -> Reason.OUTCOME_UNKNOWN;
                };
        return reply(new Problem(
                reason, reply.isPage() ? "the agent has a defect: see its log" : reply.body(), Optional.empty()));
    }

    private static Reply reply(Problem problem) {
        return new Reply(problem.reason().httpStatus(), JSON, ApiJson.text(problem) + "\n");
    }
}
