package org.pgregent.admin.protocol;

import java.io.IOException;
import java.net.ConnectException;
import java.net.URLEncoder;
import java.net.UnknownHostException;
import java.net.http.HttpConnectTimeoutException;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.Map;
import java.util.Optional;
import java.util.StringJoiner;
import java.util.TreeMap;
import javax.net.ssl.SSLHandshakeException;
import org.jspecify.annotations.Nullable;
import org.pgregent.admin.model.AdminException;
import org.pgregent.admin.model.OutcomeUnknownException;
import org.pgregent.admin.model.Problem;
import org.pgregent.admin.model.Problem.Reason;
import org.pgregent.admin.model.RefusedException;
import org.pgregent.host.net.FailureMessages;

/**
 * Sends requests to one agent, and converts each unsuccessful response into the matching exception.
 *
 * @param url the scheme, the host and the port of its REST API
 * @param name the name of the agent in error messages
 */
public record AgentClient(Transport transport, String url, String name) {
    private static final int QUOTED_MAX = 200;

    public <Q extends Record, R extends Record> R send(Endpoint<Q, R> endpoint, Call<Q> call, Duration timeout)
            throws AdminException, InterruptedException {
        boolean changes = endpoint.method() == Endpoint.Method.POST;
        Optional<String> body = endpoint.hasBody() ? Optional.of(ApiJson.text(call.request())) : Optional.empty();
        Transport.Response response;
        try {
            response = transport.send(endpoint.method(), url + target(endpoint, call), body, timeout);
        } catch (IOException e) {
            String silence = name + " does not answer (" + FailureMessages.of(e) + ")";
            AdminException failure = changes && !wasNotSent(e)
                    ? new OutcomeUnknownException(silence + ", but may have received the request", call.id())
                    : new RefusedException(Reason.UNAVAILABLE, silence);
            failure.initCause(e);
            throw failure;
        }
        try {
            if (response.status() == endpoint.successStatus()) {
                return ApiJson.parse(response.body(), endpoint.response());
            }
            throw ApiJson.parse(response.body(), Problem.class).toException();
        } catch (IOException notOfThisApi) {
            throw foreignAnswer(response, changes, call.id());
        }
    }

    private static <Q extends Record> String target(Endpoint<Q, ?> endpoint, Call<Q> call) {
        Map<String, Object> query = new TreeMap<>(ApiJson.fields(call.request()));
        String path = endpoint.path();
        if (path.contains(Endpoint.ID)) {
            path = path.replace(Endpoint.ID, String.valueOf(query.remove("id")));
        }
        if (endpoint.hasBody()) {
            query.clear();
        }
        call.id().ifPresent(id -> query.put(Call.ID_PARAMETER, id));
        call.only().ifPresent(member -> query.put(Call.ONLY_PARAMETER, member));
        call.caller().ifPresent(caller -> query.put(Call.CALLER_PARAMETER, caller));
        StringJoiner target = new StringJoiner("&", path + "?", "").setEmptyValue(path);
        query.forEach(
                (key, value) -> target.add(key + "=" + URLEncoder.encode(value.toString(), StandardCharsets.UTF_8)));
        return target.toString();
    }

    private static boolean wasNotSent(@Nullable Throwable failure) {
        if (failure == null) {
            return false;
        }
        return failure instanceof ConnectException
                || failure instanceof HttpConnectTimeoutException
                || failure instanceof UnknownHostException
                || failure instanceof SSLHandshakeException
                || wasNotSent(failure.getCause());
    }

    /**
     * Returns the exception for a response that does not come from this API, but from Patroni, an older agent or a
     * proxy. Even a success can be such a response, because Patroni answers any GET with its status.
     */
    private AdminException foreignAnswer(Transport.Response response, boolean changes, Optional<String> id) {
        String body = response.body().strip().replaceAll("\\p{Cc}", " ");
        String answer = "%s has answered with status %s (%s)"
                .formatted(name, response.status(), body.substring(0, Math.min(body.length(), QUOTED_MAX)));
        RefusedException unsupported = new RefusedException(
                Reason.UNSUPPORTED, name + " runs Patroni or an older agent: install this version of pgregent there");
        return switch (response.status()) {
            case 400, 413 -> new RefusedException(Reason.INVALID, answer);
            case 401 -> new RefusedException(Reason.UNAUTHENTICATED, answer);
            case 403 -> new RefusedException(Reason.FORBIDDEN, answer);
            case 404, 501 -> unsupported;
            default -> {
                if (changes) {
                    yield new OutcomeUnknownException(answer, id);
                }
                yield response.status() == 200 ? unsupported : new RefusedException(Reason.UNAVAILABLE, answer);
            }
        };
    }
}
