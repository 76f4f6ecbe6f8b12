package org.pgregent.launcher.rest;

import java.util.LinkedHashMap;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.TimeUnit;
import org.pgregent.core.agent.LocalNode;
import org.pgregent.core.agent.StatusBoard;
import org.pgregent.core.agent.StatusBoard.Pass;
import org.pgregent.core.cluster.ClusterLayout;
import org.pgregent.core.cluster.Json;
import org.pgregent.core.model.ClusterView;
import org.pgregent.core.model.PostgresView;
import org.pgregent.core.port.Clock;
import org.pgregent.core.port.Postgres;
import org.pgregent.dcs.spi.Dcs;
import org.pgregent.dcs.spi.DcsException;
import org.pgregent.launcher.config.RestConfig;
import org.pgregent.launcher.config.RestConfig.ClientCertificates;

/** What each request is answered with; knows nothing of the HTTP server. Safe for use by many threads. */
public final class RestApi {

    private static final String JSON = "application/json";
    private static final String TEXT = "text/html";
    private static final String PAGE = "text/html;charset=utf-8";

    /** @param type empty when there is no body */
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

        /** What is wrong with the request itself, for people. */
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

        /** The command line client looks for the explanation. */
        static Reply unsupported(String method) {
            String word = method.chars().allMatch(Character::isLetter) ? method : "?";
            return page(501, "Unsupported method ('" + word + "')", "<p>Server does not support this operation</p>");
        }

        boolean isPage() {
            return type.equals(PAGE);
        }

        static Reply bare(int status) {
            return new Reply(status, "", "");
        }
    }

    private static final long FRESH_NANOS = TimeUnit.SECONDS.toNanos(1);

    private final LocalNode local;
    private final StatusBoard board;
    private final Dcs dcs;
    private final Clock clock;
    private final ClusterLayout layout;
    private final FreshLook postgres;
    private final long startedNanos;
    private final Access access;
    private final ChangeApi changes;
    private final OwnApi own;
    private volatile ClusterView lastRead = ClusterView.UNKNOWN;

    public RestApi(
            LocalNode local,
            StatusBoard board,
            Dcs dcs,
            Postgres postgres,
            Clock clock,
            HandoverApi handovers,
            ConfigApi configuration,
            OperationsApi operations,
            Meters meters,
            RestConfig config) {
        this.access = new Access(board::cluster, config.rights(), clientCertificates(config));
        this.own = new OwnApi(
                local.name(),
                board,
                clock,
                access,
                meters,
                pass -> status(Optional.of(pass), pass.node().postgres()));
        this.changes = new ChangeApi(access, handovers, configuration, operations);
        this.local = local;
        this.board = board;
        this.dcs = dcs;
        this.clock = clock;
        this.layout = new ClusterLayout(local.basePath());
        this.postgres = new FreshLook(postgres, board, clock);
        this.startedNanos = clock.monotonicNanos();
    }

    private static ClientCertificates clientCertificates(RestConfig config) {
        return config.tls().map(RestConfig.Tls::clients).orElse(ClientCertificates.NONE);
    }

    /** From the next request on. */
    void reconfigure(RestConfig config) {
        access.reconfigure(config.rights(), clientCertificates(config));
    }

    ChangeApi changes() {
        return changes;
    }

    /** After a change by a request the next answer shows it. */
    void lookAnew() {
        lastRead = ClusterView.UNKNOWN;
    }

    OwnApi own() {
        return own;
    }

    /** @param query first value of each key, without blank ones */
    Reply answer(String method, String path, Map<String, String> query, Caller caller) {
        return switch (method) {
            case "GET" -> get(path, query, caller);
            // Only the health check is run for these, whatever the path.
            case "HEAD", "OPTIONS" -> Reply.bare(HealthRules.status(path, query, status()));
            default -> Reply.unsupported(method);
        };
    }

    /** The first part of a path. */
    static String firstOf(String path) {
        return path.split("/", -1).length > 1 ? path.split("/", -1)[1] : "";
    }

    private Reply get(String path, Map<String, String> query, Caller caller) {
        String first = firstOf(path);
        if (first.equals("liveness")) {
            // Whether this program lives is not for PostgreSQL to tell, which may hang.
            PostgresView seen = board.last()
                    .map(pass -> pass.node().postgres())
                    .orElse(PostgresView.of(PostgresView.DataDir.EMPTY, PostgresView.Process.STOPPED));
            return Reply.bare(HealthRules.liveness(status(board.last(), seen)));
        }
        if (first.equals("readiness")) {
            return Reply.bare(HealthRules.readiness(query, status()));
        }
        return switch (first) {
            case "patroni" ->
                Reply.json(200, StatusJson.of(status(board.last(), postgres.lookForAVote()), Backlog.now()));
            case "cluster" ->
                cluster()
                        .map(view -> Reply.json(200, ClusterJson.of(view, local.scope())))
                        .orElseGet(RestApi::noStore);
            case "history" ->
                latest().map(view -> Reply.json(200, ClusterJson.history(view))).orElseGet(RestApi::noStore);
            case "config" -> latest().map(RestApi::config).orElseGet(RestApi::noStore);
            case "failsafe" ->
                latest().flatMap(ClusterView::failsafe)
                        .map(key -> key.value().apiUrls())
                        .filter(members -> !members.isEmpty())
                        .map(members -> Reply.json(200, members))
                        .orElseGet(() -> Reply.text(502, "the failsafe key is not there, for failsafe_mode is not on"));
            case "metrics" -> new Reply(200, "text/plain", own.metrics(status()));
            case "regent" -> own.answer(path, caller, this::status);
            default -> {
                NodeStatus node = status();
                yield Reply.json(HealthRules.status(path, query, node), StatusJson.of(node, Backlog.now()));
            }
        };
    }

    private static Reply config(ClusterView cluster) {
        return cluster.config()
                .map(config -> config.value().document())
                .filter(document -> !document.isEmpty())
                .map(document -> Reply.json(200, document))
                .orElseGet(() -> Reply.text(502, "the cluster has no configuration yet"));
    }

    private static Reply noStore() {
        return Reply.text(503, "the store did not answer");
    }

    private NodeStatus status() {
        return status(board.last(), postgres.look());
    }

    private NodeStatus status(Optional<Pass> pass, PostgresView seen) {
        return NodeStatus.of(local, pass, seen, clock.monotonicNanos(), clock.wall(), startedNanos);
    }

    /** As it is now, or was less than a second ago: to ZooKeeper each read costs as much as a write. */
    private Optional<ClusterView> cluster() {
        try {
            long before = clock.monotonicNanos();
            ClusterView known = lastRead;
            if (known.reachable() && before - known.readNanos() < FRESH_NANOS) {
                return Optional.of(known);
            }
            lastRead = layout.parse(dcs.readAll(layout.base(), board.retryTimeout()), before);
            return Optional.of(lastRead);
        } catch (DcsException e) {
            return Optional.empty();
        }
    }

    /** As it is now, or was when last seen: configuration and history change rarely. */
    private Optional<ClusterView> latest() {
        return cluster().or(() -> board.last().map(Pass::cluster).filter(view -> view.readNanos() != 0));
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
