package org.pgregent.launcher.ctl.client;

import java.io.IOException;
import java.time.Duration;
import java.util.Map;
import java.util.Optional;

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

    default Answer get(String url) throws IOException, CtlException {
        return send("GET", url, Optional.empty(), SHORT_TIMEOUT);
    }
}
