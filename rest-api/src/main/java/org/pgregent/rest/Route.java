package org.pgregent.rest;

import java.util.Optional;
import java.util.stream.Stream;
import org.pgregent.admin.protocol.Endpoint;
import org.pgregent.operations.health.Health;

/**
 * All endpoints of the REST API. To add one, add a constant here; the compiler then asks for its case in {@link
 * RestApi}, and the tests for its line in docs/rest-reference.md.
 */
public enum Route {
    LIVENESS("GET", "/liveness", Access.ANYONE, Lane.DIRECT),
    READINESS("GET", "/readiness", Access.ANYONE, Lane.DIRECT),
    STATUS("GET", "/patroni", Access.ANYONE, Lane.DIRECT),
    CLUSTER("GET", "/cluster", Access.ANYONE, Lane.DCS),
    HISTORY("GET", "/history", Access.ANYONE, Lane.DCS),
    CONFIG("GET", "/config", Access.ANYONE, Lane.DCS),
    FAILSAFE_MEMBERS("GET", "/failsafe", Access.ANYONE, Lane.DCS),
    METRICS("GET", "/metrics", Access.ANYONE, Lane.DIRECT),
    PAGE("GET", "/regent/", Access.ANYONE, Lane.PAGE),
    PAGE_DATA("GET", "/regent/cluster", Access.VIEWER, Lane.PAGE),
    HEALTH("GET", "/regent/health", Access.VIEWER, Lane.HEALTH),
    NODE_HEALTH("GET", Health.NODE_PATH, Access.OPERATOR, Lane.NODE),
    RECOVERY("GET", Route.RECOVERY_PATH, Access.ANYONE, Lane.PAGE),

    LOGS("GET", "/regent/logs", Access.AUTHENTICATED, Lane.HEALTH),
    EXPLAIN("GET", "/regent/explain", Access.OPERATOR, Lane.DIRECT),
    DECISIONS("GET", "/regent/decisions", Access.OPERATOR, Lane.DIRECT),
    CAUSES("GET", "/regent/history", Access.OPERATOR, Lane.DIRECT),

    DRAIN("GET", "/regent/drain", Access.OPERATOR, Lane.DIRECT),
    SOURCE("GET", "/regent/source", Access.OPERATOR, Lane.DIRECT),
    EVENTS("GET", "/regent/events", Access.OPERATOR, Lane.STREAM),
    TOPOLOGY("GET", "/regent/topology", Access.ANYONE, Lane.STREAM),
    SWITCHOVER("POST", "/switchover", Access.ADMINISTRATOR, Lane.CHANGE),
    CANCEL_SWITCHOVER("DELETE", "/switchover", Access.ADMINISTRATOR, Lane.CHANGE),
    FAILOVER("POST", "/failover", Access.ADMINISTRATOR, Lane.CHANGE),
    RESTART("POST", "/restart", Access.ADMINISTRATOR, Lane.CHANGE),
    CANCEL_RESTART("DELETE", "/restart", Access.ADMINISTRATOR, Lane.CHANGE),
    REINITIALIZE("POST", "/reinitialize", Access.ADMINISTRATOR, Lane.CHANGE),
    RELOAD("POST", "/reload", Access.ADMINISTRATOR, Lane.CHANGE),
    PATCH_CONFIG("PATCH", "/config", Access.ADMINISTRATOR, Lane.CHANGE),
    PUT_CONFIG("PUT", "/config", Access.ADMINISTRATOR, Lane.CHANGE),
    CHECK_CONFIG("POST", "/regent/check-config", Access.ADMINISTRATOR, Lane.ADMIN),
    ADMIN_READ("GET", Endpoint.PREFIX + "*", Access.ADMINISTRATOR, Lane.ADMIN),
    ADMIN_CHANGE("POST", Endpoint.PREFIX + "*", Access.ADMINISTRATOR, Lane.ADMIN),
    FAILSAFE("POST", "/failsafe", Access.PRIMARY, Lane.FAILSAFE),
    SIGTERM("POST", "/sigterm", Access.ADMINISTRATOR, Lane.CHANGE),
    CITUS("POST", "/citus", Access.ADMINISTRATOR, Lane.CHANGE),
    MPP("POST", "/mpp", Access.ADMINISTRATOR, Lane.CHANGE),
    HEALTH_CHECK("GET", "/*", Access.ANYONE, Lane.DIRECT),
    UNKNOWN("GET", "/regent/*", Access.OPERATOR, Lane.DIRECT);

    public static final String RECOVERY_PATH = "/regent/recovery";

    /** Who may call an endpoint; {@link AccessControl} checks it. */
    enum Access {
        ANYONE,
        /** The local host, a member, or an administrator. These endpoints reveal more than health checks do. */
        OPERATOR,
        /** An operator, or a caller with a token for the status page in place of the password. */
        VIEWER,
        /** An administrator, but only if the checks include a password or a client certificate. */
        AUTHENTICATED,
        /** A caller that passes all configured checks. */
        ADMINISTRATOR,
        /** The same, but a primary whose member key has expired counts as a member. */
        PRIMARY
    }

    /** How a request is served. Those that can block have threads of their own, so that health checks never queue. */
    enum Lane {
        DIRECT,
        /** It needs neither the DCS nor PostgreSQL. */
        PAGE,
        STREAM,
        DCS,
        /** The checks take seconds when a machine is lost. */
        HEALTH,
        /** Other agents wait for it in their lane HEALTH, so it must not share those threads. */
        NODE,
        /** It blocks until the operation has ended. */
        CHANGE,
        /** {@link AdminApi} serves it. It may wait for the repository or for other members. */
        ADMIN,
        /** The calling primary demotes itself if the response is late. */
        FAILSAFE;

        /** Whether it is served while an agent that has just started waits for the DCS. */
        boolean isAlwaysOpen() {
            return this == PAGE || this == HEALTH || this == NODE || this == FAILSAFE;
        }
    }

    final String method;
    final String path;
    final Access access;
    final Lane lane;

    Route(String method, String path, Access access, Lane lane) {
        this.method = method;
        this.path = path;
        this.access = access;
        this.lane = lane;
    }

    /**
     * As in Patroni, only the first segment counts outside /regent, and HEAD and OPTIONS are health checks on any path.
     */
    static Optional<Route> of(String method, String path) {
        String first = path.replaceFirst("(?s)(/[^/]*).*", "$1");
        boolean own = first.equals("/regent");
        String pattern = path.startsWith(Endpoint.PREFIX) ? Endpoint.PREFIX + "*" : path;
        return Stream.of(values())
                .filter(route -> route.method.equals(method) && route.path.equals(own ? pattern : first))
                .findFirst()
                .or(() -> switch (method) {
                    case "GET" -> Optional.of(!own ? HEALTH_CHECK : StatusPage.contains(path) ? PAGE : UNKNOWN);
                    case "HEAD", "OPTIONS" -> Optional.of(HEALTH_CHECK);
                    default -> Optional.empty();
                });
    }
}
