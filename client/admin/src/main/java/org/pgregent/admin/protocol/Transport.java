package org.pgregent.admin.protocol;

import java.io.IOException;
import java.time.Duration;
import java.util.Optional;

/** Sends HTTP requests to agents, with the caller's credentials and certificates. */
public interface Transport {
    record Response(int status, String body) {}

    /** Throws a {@link java.net.ConnectException}, or an exception caused by one, if the request was not sent. */
    Response send(Endpoint.Method method, String url, Optional<String> json, Duration timeout)
            throws IOException, InterruptedException;
}
