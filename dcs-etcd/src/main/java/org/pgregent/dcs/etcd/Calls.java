package org.pgregent.dcs.etcd;

import io.etcd.jetcd.Client;
import io.grpc.Status;
import java.net.ConnectException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Function;
import org.pgregent.dcs.spi.DcsDeadline;
import org.pgregent.dcs.spi.DcsException;
import org.pgregent.dcs.spi.DcsIndeterminateException;
import org.pgregent.dcs.spi.DcsRefusedException;
import org.pgregent.dcs.spi.DcsUnavailableException;

/**
 * Sends a request to etcd and maps failures to DCS exceptions. A request that was certainly not sent is retried once on
 * each of the other servers until the deadline. A request that is rejected for an invalid token is repeated with a new
 * token. No other request is sent twice.
 */
final class Calls {

    /** The request type. Without a response, a read has failed, but a write may have been applied. */
    enum Kind {
        READ,
        WRITE
    }

    private static final Duration PROBE_TIMEOUT = Duration.ofSeconds(2);

    /**
     * An attempt to connect gets at least a third of the time that is left. A server may be listed by name and by
     * address.
     */
    private static final int MAX_SHARES = 3;

    private final EtcdSettings settings;
    private final Endpoints endpoints;
    private final Connector connector;
    private final ClusterIdentity identity = new ClusterIdentity();
    private final HttpPages pages;
    private final Failures failures;
    /** Servers that have answered a v3 API request, and so need no probe for a wrong protocol or version. */
    private final Set<Endpoint> verifiedServers = ConcurrentHashMap.newKeySet();

    Calls(EtcdSettings settings, Endpoints endpoints, Connector connector, HttpPages pages) {
        this.settings = settings;
        this.endpoints = endpoints;
        this.connector = connector;
        this.pages = pages;
        this.failures = new Failures(settings);
    }

    /** Thrown when etcd reports that a lease does not exist. This is a regular result, not a DCS failure. */
    static final class LeaseGoneException extends Exception {
        private static final long serialVersionUID = 1L;

        LeaseGoneException(AttemptFailedException cause) {
            super("the lease does not exist in etcd", cause);
        }
    }

    /** Sends a request; {@code what} describes it in error messages, for example "read /service/main". */
    <T> T call(Kind kind, String what, DcsDeadline deadline, Function<Client, CompletableFuture<T>> request)
            throws DcsException, LeaseGoneException {
        return new OneCall<>(kind, what, deadline, request).run();
    }

    private final class OneCall<T> {

        private final Kind kind;
        private final String operation;
        private final DcsDeadline deadline;
        private final Function<Client, CompletableFuture<T>> request;
        private final Set<Endpoint> tried = new HashSet<>();
        private final List<String> reasons = new ArrayList<>();
        private final List<DcsRefusedException> refusals = new ArrayList<>();
        private boolean tokenRenewed;
        private boolean loginChanged;
        private boolean sentLate;

        OneCall(Kind kind, String operation, DcsDeadline deadline, Function<Client, CompletableFuture<T>> request) {
            this.kind = kind;
            this.operation = operation;
            this.deadline = deadline;
            this.request = request;
        }

        T run() throws DcsException, LeaseGoneException {
            while (true) {
                Connection connection = connector.acquire(deadline);
                Attempt attempt = new Attempt(deadline);
                try {
                    int untriedServers = Math.max(
                            1, Math.min(MAX_SHARES, endpoints.all(deadline).size() - tried.size()));
                    identify(connection, deadline.leftNanos() / untriedServers);
                    T answer = attempt.run(connection.client(), request, deadline.leftNanos() / untriedServers);
                    identity.answered(System.nanoTime());
                    connector.recordResponse(connection);
                    verifiedServers.add(connection.server());
                    return answer;
                } catch (AttemptFailedException failure) {
                    sentLate = attempt.wasSentLate();
                    handleFailure(failure, connection);
                } finally {
                    connection.release();
                }
            }
        }

        /**
         * Checks that a new connection leads to the expected etcd cluster. A server of another cluster would wrongly
         * report that this node's lease has expired.
         */
        private void identify(Connection connection, long connectNanos) throws AttemptFailedException, DcsException {
            int servers = endpoints.all(deadline).size();
            if (servers == 1 || connection.isIdentified()) {
                return;
            }
            long id;
            try {
                id = new Attempt(deadline)
                        .run(
                                connection.client(),
                                client -> client.getClusterClient().listMember().thenApply(list -> list.getHeader()
                                        .getClusterId()),
                                connectNanos);
            } catch (AttemptFailedException failure) {
                if (failures.rejection(failure, operation, connector.configuredLogin())
                        .isEmpty()) {
                    throw new AttemptFailedException(failure.status(), failure, false);
                }
                // etcd has rejected the query, so the cluster ID stays unknown. If the credentials are wrong, the
                // caller's actual request will report that.
                id = 0;
            }
            if (!identity.admits(connection.server(), id, servers, System.nanoTime())) {
                throw new AttemptFailedException(
                        Status.UNAVAILABLE.withDescription("it belongs to another etcd cluster; correct etcd3.hosts"),
                        new IllegalStateException("cluster ID " + Long.toHexString(id)),
                        false);
            }
            connection.markIdentified();
        }

        /** Handles a failed attempt: returns normally if the request should be retried, and throws otherwise. */
        private void handleFailure(AttemptFailedException failure, Connection connection)
                throws DcsException, LeaseGoneException {
            if (Failures.isLeaseGone(failure)) {
                connection.recordResponse();
                throw new LeaseGoneException(failure);
            }
            if (Failures.isTokenInvalid(failure) && !tokenRenewed) {
                tokenRenewed = true;
                connector.reconnect(connection);
                return;
            }
            if (Failures.isAuthOff(failure) && !loginChanged) {
                loginChanged = true;
                connector.useLogin(connection, false);
                return;
            }
            Optional<DcsException> answer = failures.rejection(failure, operation, connector.configuredLogin());
            if (answer.isPresent()) {
                connection.recordResponse();
                if (connector.configuredLogin().isPresent() && !connector.usesLogin() && !loginChanged) {
                    loginChanged = true;
                    connector.useLogin(connection, true);
                    return;
                }
                throw answer.get();
            }
            nextServer(failure, connection);
        }

        private void nextServer(AttemptFailedException failure, Connection connection) throws DcsException {
            Endpoint server = connection.server();
            abandonConnection(failure, connection);
            tried.add(server);
            reasons.add(server.authority() + ": " + Failures.reason(failure));
            if (failure.sent()) {
                throw unanswered(failure);
            }
            Optional<DcsRefusedException> refusal = refusal(failure, connection);
            refusal.ifPresent(refusals::add);
            if (!tried.containsAll(endpoints.all(deadline)) && !deadline.isOver()) {
                return;
            }
            if (refusals.size() == tried.size()) {
                throw refusals.get(0);
            }
            throw new DcsUnavailableException(
                    "no etcd server could be reached to " + operation + " within "
                            + deadline.timeout().toMillis() + " ms; check " + settings.section() + "."
                            + settings.hostsKey() + ". " + reasons,
                    failure);
        }

        private void abandonConnection(AttemptFailedException failure, Connection connection) throws DcsException {
            // A new connection is expensive when etcd is slow. So keep this one after its first timeout in a row, if
            // there is no other server or this one had little time.
            boolean slow = failure.sent() && failure.status().getCode() == Status.Code.DEADLINE_EXCEEDED;
            if (connection.recordFailure() > 1
                    || !slow
                    || (endpoints.all(deadline).size() > 1 && !(sentLate && connection.excuseOnce()))) {
                connector.switchServer(connection);
            }
        }

        private DcsException unanswered(AttemptFailedException failure) {
            String message = "etcd did not answer the request to " + operation + " within "
                    + deadline.timeout().toMillis() + " ms. " + reasons;
            return kind == Kind.WRITE
                    ? new DcsIndeterminateException(message, failure)
                    : new DcsUnavailableException(message, failure);
        }

        private boolean answersOk(Endpoint server, String path) throws InterruptedException {
            return pages.get(server, path, probeTime())
                    .filter(page -> page.status() == 200)
                    .isPresent();
        }

        private Duration probeTime() {
            return Duration.ofNanos(Math.max(1, Math.min(PROBE_TIMEOUT.toNanos(), deadline.leftNanos())));
        }

        private Optional<DcsRefusedException> refusal(AttemptFailedException failure, Connection connection)
                throws DcsException {
            Optional<DcsRefusedException> tls = failures.tls(failure, connection.server());
            if (tls.isPresent()
                    || verifiedServers.contains(connection.server())
                    || failure.status().getCode() == Status.Code.DEADLINE_EXCEEDED
                    || Failures.find(failure, ConnectException.class) != null
                    || deadline.isOver()) {
                return tls;
            }
            return diagnoseProtocolMismatch(connection.server());
        }

        /** Probes a server that accepts connections but not gRPC calls, to detect an old etcd or a TLS mismatch. */
        private Optional<DcsRefusedException> diagnoseProtocolMismatch(Endpoint server) throws DcsException {
            String section = settings.section();
            String where = section + "." + settings.hostsKey() + ": the server " + server.authority();
            try {
                if (answersOk(server, "/v2/machines")) {
                    return Optional.of(new DcsRefusedException(where
                            + " serves only etcd's v2 API;"
                            + " upgrade etcd to 3.4 or later (the cluster's keys are recreated"
                            + " automatically), or configure servers that run such a version"));
                }
                if (server.tls() && answersOk(new Endpoint(server.host(), server.port(), false), "/version")) {
                    return Optional.of(
                            new DcsRefusedException(where + " does not use TLS; set " + section + ".protocol to http"));
                }
                if (!server.tls() && pages.usesTls(server, probeTime())) {
                    return Optional.of(
                            new DcsRefusedException(where + " requires TLS; set " + section + ".protocol to https"));
                }
                return Optional.empty();
            } catch (InterruptedException e) {
                throw DcsDeadline.interrupted(e, "etcd");
            }
        }
    }
}
