package org.pgregent.rest;

import java.io.IOException;
import java.net.InetAddress;
import java.nio.file.Path;
import java.time.Duration;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.TimeUnit;
import java.util.function.Supplier;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.pgregent.config.RestConfig;
import org.pgregent.config.RestConfig.ClientCertificates;
import org.pgregent.core.agent.LocalNode;
import org.pgregent.core.agent.StatusBoard;
import org.pgregent.core.agent.StatusBoard.Cycle;
import org.pgregent.core.cluster.ClusterJson;
import org.pgregent.core.cluster.ClusterLayout;
import org.pgregent.core.cluster.Json;
import org.pgregent.core.model.ClusterView;
import org.pgregent.core.model.PostgresView;
import org.pgregent.core.port.Clock;
import org.pgregent.core.port.Postgres;
import org.pgregent.dcs.spi.Dcs;
import org.pgregent.dcs.spi.DcsException;
import org.pgregent.host.ProcessorLoad;
import org.pgregent.host.tls.PemFile;
import org.pgregent.operations.dispatch.Audit;
import org.pgregent.operations.dispatch.Handlers;
import org.pgregent.operations.health.Finding;
import org.pgregent.rest.metrics.Meters;
import org.pgregent.rest.status.NodeStatus;

/** Maps REST requests to replies, independently of the HTTP server. Thread-safe. */
public final class RestApi {

    private static final String JSON = "application/json";
    private static final String TEXT = "text/html";
    private static final String PAGE = "text/html;charset=utf-8";

    record Reply(int status, String type, String body, Map<String, String> headers) {

        Reply(int status, String type, String body) {
            this(status, type, body, Map.of());
        }

        Reply with(Map<String, String> ownHeaders) {
            return new Reply(status, type, body, ownHeaders);
        }

        static Reply json(int status, Object document) {
            return new Reply(status, JSON, Json.spaced(document));
        }

        static Reply text(int status, String text) {
            return new Reply(status, TEXT, text);
        }

        static Reply page(int status, String reason) {
            return page(status, reason, "");
        }

        private static Reply page(int status, String reason, String explanation) {
            String title = status + " " + reason;
            return new Reply(
                    status,
                    PAGE,
                    "<!DOCTYPE html><html><head><title>" + title + "</title></head><body><h1>" + title + "</h1>"
                            + explanation + "</body></html>");
        }

        /** Creates the 501 reply. Do not change its text: the command-line client searches the body for it. */
        static Reply unsupported(String method) {
            String name = method.chars().allMatch(Character::isLetter) ? method : "?";
            return page(501, "Unsupported method ('" + name + "')", "<p>Server does not support this operation</p>");
        }

        boolean isPage() {
            return type.equals(PAGE);
        }

        static Reply bare(int status) {
            return new Reply(status, "", "");
        }
    }

    /** Builds a JSON document from a request's parameters. It may block only if its route runs on a worker thread. */
    public interface Report {
        Map<String, Object> of(Map<String, ?> request);
    }

    private static final Duration MEMBERS_TIMEOUT = Duration.ofSeconds(1);
    private static final long FRESH_NANOS = TimeUnit.SECONDS.toNanos(1);

    private final LocalNode local;
    private final StatusBoard board;
    private final Dcs dcs;
    private final Clock clock;
    private final ClusterLayout layout;
    private final CachedPostgresStatus postgres;
    private final long startedNanos;
    private final AccessControl access;
    private final ChangeApi changes;
    private final AdminApi admin;
    private final Audit audit;
    private final RegentApi regentApi;
    private final Map<Route, Report> reports;
    private volatile Optional<Path> caFile;
    private volatile ClusterView lastRead = ClusterView.UNKNOWN;

    /** @param reports the JSON documents that other components supply */
    public RestApi(
            LocalNode local,
            StatusBoard board,
            Dcs dcs,
            Postgres postgres,
            Map<Route, Report> reports,
            Handlers handlers,
            Supplier<List<Finding>> findings,
            Clock clock,
            HandoverApi handovers,
            ConfigApi configuration,
            OperationsApi operations,
            Meters meters,
            Audit audit,
            RestConfig config) {
        this.access = new AccessControl(board::cluster, config.accessRules(), clientCertificates(config));
        this.regentApi = new RegentApi(
                local.name(),
                board,
                postgres,
                findings,
                clock,
                access,
                meters,
                cycle -> status(Optional.of(cycle), cycle.node().postgres()));
        this.changes = new ChangeApi(access, handovers, configuration, operations, audit);
        this.audit = audit;
        this.admin = new AdminApi(local.name(), handlers, access);
        this.reports = reports;
        this.caFile = config.outgoing().trusted();
        this.local = local;
        this.board = board;
        this.dcs = dcs;
        this.clock = clock;
        this.layout = new ClusterLayout(local.basePath());
        this.postgres = new CachedPostgresStatus(postgres, board, clock);
        this.startedNanos = clock.monotonicNanos();
    }

    private static ClientCertificates clientCertificates(RestConfig config) {
        return config.tls().map(RestConfig.Tls::clients).orElse(ClientCertificates.NONE);
    }

    void reconfigure(RestConfig config) {
        caFile = config.outgoing().trusted();
        access.reconfigure(config.accessRules(), clientCertificates(config));
    }

    AdminApi admin() {
        return admin;
    }

    /** Whether a caller needs a password or a client certificate to change the cluster. */
    public boolean requiresAuthentication() {
        return access.requiresAuthentication();
    }

    /** Whether a {@code regent connect} reads this agent's topology stream. */
    public boolean hasProxies() {
        return regentApi.topology().hasProxies();
    }

    ChangeApi changes() {
        return changes;
    }

    /** Discards the cached cluster state, so that the next reply reflects a change made by a request. */
    void invalidateClusterCache() {
        lastRead = ClusterView.UNKNOWN;
    }

    Set<InetAddress> memberAddresses() {
        return access.memberAddresses();
    }

    RegentApi regentApi() {
        return regentApi;
    }

    /** Returns an error reply if the caller may not use the endpoint, or empty if access is granted. */
    Optional<Reply> refusal(Route route, Caller caller) {
        return access.refusal(route, caller)
                .map(refusal -> route == Route.PAGE_DATA && refusal.status() == 403
                        ? Reply.text(
                                403,
                                "Access is denied. To open the status page from another host,"
                                        + " set restapi.authentication or add that"
                                        + " host to restapi.allowlist."
                                        + " With restapi.verify_client, it also needs a client certificate.")
                        : refusal);
    }

    /** Answers a request that changes nothing. */
    Reply answer(String method, String path, Map<String, String> query, Caller caller) {
        return Route.of(method, path)
                .map(route -> refusal(route, caller)
                        .orElseGet(() -> method.equals("GET")
                                ? get(route, path, query, caller)
                                : Reply.bare(HealthRules.status(path, query, status()))))
                .orElseGet(() -> Reply.unsupported(method));
    }

    private Reply get(Route route, String path, Map<String, String> query, Caller caller) {
        if (route == Route.LOGS) {
            audit.access(Logs.nameOf(query), Optional.of(caller.description()));
        }
        return switch (route) {
            // Use the status from the last HA cycle: the agent's liveness must not depend on a query that may hang.
            case LIVENESS ->
                Reply.bare(HealthRules.liveness(status(
                        board.last(),
                        board.last()
                                .map(cycle -> cycle.node().postgres())
                                .orElse(PostgresView.of(PostgresView.DataDir.EMPTY, PostgresView.Process.STOPPED)))));
            case READINESS -> Reply.bare(HealthRules.readiness(query, status()));
            case STATUS ->
                Reply.json(200, StatusJson.of(status(board.last(), postgres.getForElection()), LogBacklog.now()));
            case CLUSTER ->
                cluster()
                        .map(view -> Reply.json(200, ClusterJson.of(view, local.scope())))
                        .orElseGet(RestApi::dcsUnavailable);
            case HISTORY ->
                latest().map(view -> Reply.json(200, ClusterJson.history(view))).orElseGet(RestApi::dcsUnavailable);
            case CONFIG -> latest().map(RestApi::config).orElseGet(RestApi::dcsUnavailable);
            case FAILSAFE_MEMBERS ->
                latest().flatMap(ClusterView::failsafe)
                        .map(key -> key.value().apiUrls())
                        .filter(members -> !members.isEmpty())
                        .map(members -> Reply.json(200, members))
                        .orElseGet(() -> Reply.text(
                                502, "the /failsafe key does not exist because failsafe_mode is not enabled"));
            case METRICS -> new Reply(200, "text/plain", regentApi.metrics(status()));
            case CA -> certificateAuthorities();
            case PAGE -> StatusPage.file(path).orElseThrow();
            case PAGE_DATA, HEALTH, NODE_HEALTH, RECOVERY, CAUSES, LOGS, DRAIN ->
                reports.containsKey(route) ? Reply.json(200, reports.get(route).of(query)) : unknown();

            case EXPLAIN -> Reply.json(200, regentApi.explain(status()));
            case DECISIONS -> Reply.json(200, Map.of("decisions", ExplainJson.changes(board.changes())));
            case SOURCE -> Reply.json(200, Map.of("source", regentApi.source(this::status)));
            case UNKNOWN -> path.equals("/regent") ? StatusPage.redirect() : unknown();
            case EVENTS,
                    TOPOLOGY,
                    SWITCHOVER,
                    CANCEL_SWITCHOVER,
                    FAILOVER,
                    RESTART,
                    CANCEL_RESTART,
                    REINITIALIZE,
                    RELOAD,
                    PATCH_CONFIG,
                    PUT_CONFIG,
                    CHECK_CONFIG,
                    READ_EVENTS,
                    ANNOUNCE_EVENTS,
                    ADMIN_READ,
                    ADMIN_CHANGE,
                    FAILSAFE,
                    SIGTERM,
                    CITUS,
                    MPP ->
                throw new IllegalArgumentException(route + " is served by an EventHub, by ChangeApi or by AdminApi");
            case HEALTH_CHECK -> {
                NodeStatus node = status();
                yield Reply.json(HealthRules.status(path, query, node), StatusJson.of(node, LogBacklog.now()));
            }
        };
    }

    /**
     * Returns the member list, as /cluster does. If the DCS is unreachable, it returns the last known list, with its
     * age in seconds.
     */
    Map<String, Object> members() {
        ClusterView known = board.cluster().orElse(ClusterView.UNKNOWN);
        Optional<ClusterView> current =
                known.reachable() ? read(ProcessorLoad.stretch(MEMBERS_TIMEOUT)) : Optional.empty();
        Map<String, Object> json = ClusterJson.of(current.orElse(known), local.scope());
        current.orElse(known).initialize().ifPresent(key -> json.put("initialize", key.value()));
        if (current.isEmpty()) {
            json.put(
                    "age",
                    TimeUnit.NANOSECONDS.toSeconds(
                            clock.monotonicNanos() - (known.readNanos() == 0 ? startedNanos : known.readNanos())));
        }
        return json;
    }

    /** The certificates are encoded again, because their file could also contain a private key. */
    private Reply certificateAuthorities() {
        Optional<Path> file = caFile;
        if (file.isEmpty()) {
            return Reply.text(404, "this agent has no CA, because restapi.verify_members is off");
        }
        try {
            return new Reply(
                    200, "text/plain", PemFile.text(PemFile.read(file.get()).certificates()));
        } catch (IOException e) {
            return Reply.text(503, "restapi.cafile cannot be read");
        }
    }

    private static Reply unknown() {
        return Reply.text(
                404,
                Stream.of(Route.values())
                        .map(route -> route.path)
                        .filter(path -> path.matches("/regent/\\w.*"))
                        .collect(Collectors.joining(", ", "unknown path; use one of ", "")));
    }

    private static Reply config(ClusterView cluster) {
        return cluster.config()
                .map(config -> config.value().document())
                .filter(document -> !document.isEmpty())
                .map(document -> Reply.json(200, document))
                .orElseGet(() -> Reply.text(502, "the DCS has no dynamic configuration yet"));
    }

    private static Reply dcsUnavailable() {
        return Reply.text(503, "the DCS did not answer");
    }

    private NodeStatus status() {
        return status(board.last(), postgres.get());
    }

    private NodeStatus status(Optional<Cycle> cycle, PostgresView seen) {
        return NodeStatus.of(local, cycle, seen, clock.monotonicNanos(), clock.wall(), startedNanos);
    }

    /** Reads the cluster state from the DCS. The result is cached for one second to limit the load on the DCS. */
    private Optional<ClusterView> cluster() {
        return Optional.of(lastRead)
                .filter(known -> known.reachable() && clock.monotonicNanos() - known.readNanos() < FRESH_NANOS)
                .or(() -> read(board.retryTimeout()));
    }

    private Optional<ClusterView> read(Duration timeout) {
        try {
            long before = clock.monotonicNanos();
            ClusterView view = layout.parse(dcs.readAll(layout.base(), timeout), before);
            lastRead = view;
            return Optional.of(view);
        } catch (DcsException e) {
            return Optional.empty();
        }
    }

    /** Reads the cluster state, or falls back to the last known one, since configuration and history rarely change. */
    private Optional<ClusterView> latest() {
        return cluster().or(() -> board.last().map(Cycle::cluster).filter(view -> view.readNanos() != 0));
    }

    static Map<String, String> query(String raw) {
        Map<String, String> query = new LinkedHashMap<>();
        if (raw == null) {
            return query;
        }
        for (String pair : raw.split("&")) {
            int equals = pair.indexOf('=');
            if (equals > 0 && equals < pair.length() - 1) {
                query.putIfAbsent(decode(pair.substring(0, equals)), decode(pair.substring(equals + 1)));
            }
        }
        return query;
    }

    private static String decode(String text) {
        try {
            return java.net.URLDecoder.decode(text, java.nio.charset.StandardCharsets.UTF_8);
        } catch (IllegalArgumentException notEncoded) {
            return text;
        }
    }
}
