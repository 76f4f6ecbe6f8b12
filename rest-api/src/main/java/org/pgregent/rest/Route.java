package org.pgregent.rest;

import java.util.Optional;
import java.util.stream.Stream;
import org.pgregent.admin.protocol.Endpoint;
import org.pgregent.operations.health.Health;

/**
 * All endpoints of the REST API. To add one, add a constant here, a case in {@link RestApi}, and a line in
 * docs/rest-reference.md. The build fails if the case or the line is missing.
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
    CA("GET", "/regent/ca", Access.ANYONE, Lane.PAGE),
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
    READ_EVENTS("POST", "/regent/events/read", Access.OPERATOR, Lane.EXCHANGE),
    ANNOUNCE_EVENTS("POST", "/regent/events/announce", Access.OPERATOR, Lane.EXCHANGE),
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
        /** Like {@link #OPERATOR}, but a status page token is accepted instead of the password. */
        VIEWER,
        /** Like {@link #ADMINISTRATOR}, but refuses everyone if no password or client certificate is required. */
        AUTHENTICATED,
        /** A caller that passes all configured checks. */
        ADMINISTRATOR,
        /** Like {@link #ADMINISTRATOR}, but a primary still counts as a member after its member key has expired. */
        PRIMARY
    }

    /**
     * Selects the threads that serve a request. Requests that can block use separate thread pools, so that a load
     * balancer's health checks never wait behind them.
     */
    enum Lane {
        DIRECT,
        /** For requests that need neither the DCS nor PostgreSQL, such as the status page. */
        PAGE,
        STREAM,
        DCS,
        /** For logs and the cluster's health report, which takes seconds if a machine is unreachable. */
        HEALTH,
        /**
         * For this node's part of a health report. The requesting agent blocks a {@link #HEALTH} thread while it waits,
         * so two agents could deadlock if these requests used that pool too.
         */
        NODE,
        /** For changes, such as a restart, whose requests block until the operation has finished. */
        CHANGE,
        /** For {@link AdminApi} requests, which may wait for the backup repository or for other members. */
        ADMIN,
        /**
         * For the members' exchange of events. It needs no password, so it must not occupy the {@link #ADMIN} threads.
         */
        EXCHANGE,
        /** For failsafe requests. They must not queue, because the primary demotes itself if the reply is late. */
        FAILSAFE;

        /** Whether these requests are served even while a newly started agent is still waiting for the DCS. */
        boolean isAlwaysOpen() {
            return this == PAGE || this == HEALTH || this == NODE || this == EXCHANGE || this == FAILSAFE;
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
     * Finds the route for a request. As in Patroni, paths outside /regent are matched by their first segment only, and
     * HEAD and OPTIONS are health checks on any path.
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
