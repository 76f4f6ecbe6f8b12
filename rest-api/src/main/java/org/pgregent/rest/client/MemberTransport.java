package org.pgregent.rest.client;

import java.io.IOException;
import java.net.ConnectException;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpResponse;
import java.time.Duration;
import java.util.Optional;
import java.util.Set;
import org.pgregent.admin.model.Problem;
import org.pgregent.admin.model.Problem.Reason;
import org.pgregent.admin.protocol.ApiJson;
import org.pgregent.admin.protocol.Endpoint;
import org.pgregent.admin.protocol.PeerEndpoints;
import org.pgregent.admin.protocol.Transport;
import org.pgregent.config.RestConfig;
import org.pgregent.host.net.HttpClients;
import org.pgregent.host.net.RestRequests;
import org.pgregent.host.tls.ReloadingTls;
import org.pgregent.host.tls.TlsFiles;

/** Carries this agent's requests to the administration API of the other members. Thread-safe. */
public final class MemberTransport implements Transport {
    /** The maximum response size in bytes. It is large because restores and upgrades send data in responses. */
    private static final int BODY_MAX = 2 << 20;

    private static final Duration CONNECT_TIMEOUT = Duration.ofSeconds(10);

    private static final Set<String> EVENT_EXCHANGE =
            Set.of(PeerEndpoints.READ_EVENTS.path(), PeerEndpoints.ANNOUNCE_EVENTS.path());

    private record Client(TlsFiles files, HttpClient http) {}

    private volatile RestConfig config;
    private Optional<Client> client = Optional.empty();

    public MemberTransport(RestConfig config) {
        this.config = config;
    }

    public void reconfigure(RestConfig next) {
        config = next;
    }

    /**
     * Sends a request to another member. This agent's password and certificate are used only if it authenticates its
     * own callers. Otherwise anyone could use those credentials by having a request forwarded.
     */
    @Override
    public Transport.Response send(Endpoint.Method method, String url, Optional<String> json, Duration timeout)
            throws IOException, InterruptedException {
        RestConfig now = config;
        if (now.outgoing().verify() && !url.startsWith("https://")) {
            throw new ConnectException("restapi.verify_members is on, so nothing is sent without TLS");
        }
        URI address = URI.create(url);
        boolean needsPassword =
                method == Endpoint.Method.POST || address.getPath().startsWith(Endpoint.PREFIX);
        // The events are exchanged unasked, which must not give an impostor a chance at the password.
        boolean withholds =
                EVENT_EXCHANGE.contains(address.getPath()) && !now.outgoing().verify();
        Optional<String> password = needsPassword && !withholds && now.authenticatesCallers()
                ? now.outgoingCredentials()
                : Optional.empty();
        HttpResponse<String> response = HttpClients.send(
                clientFor(now), RestRequests.withJson(method.name(), address, json, password), BODY_MAX, timeout);
        if (response.statusCode() == Reason.UNAUTHENTICATED.httpStatus() && !now.authenticatesCallers()) {
            Problem problem = new Problem(
                    Reason.FORBIDDEN,
                    "it needs a password, but the agent that was asked does not:"
                            + " set restapi.authentication on all nodes",
                    Optional.empty());
            return new Transport.Response(problem.reason().httpStatus(), ApiJson.text(problem));
        }
        return new Transport.Response(response.statusCode(), response.body());
    }

    private synchronized HttpClient clientFor(RestConfig now) throws ConnectException {
        TlsFiles files = now.administration();
        if (!now.authenticatesCallers()) {
            files = new TlsFiles(files.trusted(), Optional.empty(), Optional.empty(), Optional.empty(), files.verify());
        }
        if (client.isEmpty() || !client.get().files().equals(files)) {
            try {
                HttpClient http = HttpClients.builder()
                        .connectTimeout(CONNECT_TIMEOUT)
                        .sslContext(ReloadingTls.of(files).context())
                        .build();
                client = Optional.of(new Client(files, http));
            } catch (IOException e) {
                throw new ConnectException("cannot use the TLS files set in the ctl section: " + e.getMessage());
            }
        }
        return client.get().http();
    }
}
