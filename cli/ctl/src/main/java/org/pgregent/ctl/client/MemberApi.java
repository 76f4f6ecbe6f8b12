package org.pgregent.ctl.client;

import java.io.IOException;
import java.net.ConnectException;
import java.time.Duration;
import java.util.Map;
import java.util.Optional;
import org.pgregent.admin.protocol.ApiJson;
import org.pgregent.admin.protocol.Transport;
import org.pgregent.core.cluster.Json;
import org.pgregent.host.net.FailureMessages;

public interface MemberApi {

    /** The timeout for requests that are answered immediately, so that a hung member does not block the user. */
    Duration SHORT_TIMEOUT = Duration.ofSeconds(5);

    /** The timeout for requests that are answered only when the operation has finished, such as a restart. */
    Duration LONG_TIMEOUT = Duration.ofHours(1);

    record Answer(int status, String body) {
        public boolean isOk() {
            return status == 200;
        }

        /** Formats the status and the body as in patronictl's error messages. */
        public String describe() {
            return "status code=" + status + ", (" + body + ")";
        }
    }

    /** Sends the body, if any, as JSON. Throws an IOException, shown to the user, if the member does not answer. */
    Answer send(String method, String url, Optional<Map<String, Object>> body, Duration timeout)
            throws IOException, CtlException;

    /**
     * Returns the JSON document at {@code /regent/PAGE}.
     *
     * @param field a field that the document must have, because Patroni answers every path with its status
     */
    default Map<String, Object> regent(String url, String page, String field, Duration timeout) throws CtlException {
        try {
            Answer answer = send("GET", url + "/regent/" + page, Optional.empty(), timeout);
            return Json.object(answer.body())
                    .filter(document -> answer.isOk() && document.containsKey(field))
                    .orElseThrow(
                            () -> new CtlException(url + " did not answer /regent/" + page + ", " + answer.describe()
                                    + ": either it runs Patroni, or it accepts this request"
                                    + " only from its own host or with the REST API credentials"));
        } catch (IOException e) {
            throw new CtlException(url + " is not reachable: " + FailureMessages.of(e), e);
        }
    }

    default Answer get(String url) throws IOException, CtlException {
        return send("GET", url, Optional.empty(), SHORT_TIMEOUT);
    }

    /**
     * Asks the agent why PostgreSQL did not start after a restart request. The response to that request says only
     * "restart failed", as Patroni's does.
     */
    default Optional<String> startFailure(String url, Answer restart) {
        try {
            return restart.body().equals("restart failed")
                            && regent(url, "health/node", "details", SHORT_TIMEOUT)
                                            .get("details")
                                    instanceof Map<?, ?> details
                    ? Optional.ofNullable(details.get("start_failure")).map(Object::toString)
                    : Optional.empty();
        } catch (CtlException runsPatroni) {
            return Optional.empty();
        }
    }

    /** Adapts this client, with its credentials and certificates, to the administration API's {@link Transport}. */
    default Transport transport() {
        return (method, url, json, timeout) -> {
            Optional<Map<String, Object>> body =
                    json.isPresent() ? Optional.of(ApiJson.object(json.get())) : Optional.empty();
            try {
                Answer answer = send(method.name(), url, body, timeout);
                return new Transport.Response(answer.status(), answer.body());
            } catch (CtlException.Aborted e) {
                throw new InterruptedException();
            } catch (CtlException notSent) {
                throw new ConnectException(notSent.getMessage());
            }
        };
    }
}
