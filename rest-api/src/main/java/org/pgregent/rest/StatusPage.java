package org.pgregent.rest;

import java.io.IOException;
import java.io.InputStream;
import java.io.UncheckedIOException;
import java.nio.charset.StandardCharsets;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import org.pgregent.admin.model.Event;
import org.pgregent.admin.protocol.ApiJson;
import org.pgregent.core.agent.Agent;
import org.pgregent.core.agent.LocalNode;
import org.pgregent.core.agent.StatusBoard;
import org.pgregent.core.agent.StatusBoard.Cycle;
import org.pgregent.core.cluster.ClusterJson;
import org.pgregent.core.model.ClusterView;
import org.pgregent.core.model.MemberView;
import org.pgregent.rest.RestApi.Reply;

/** The files of the status page, and the document in which the page reads the state of the cluster. */
public final class StatusPage {

    static final String PATH = "/regent/";

    private static final int EVENTS_MAX = 50;

    /** The policy is a second defense if a name from the DCS should ever be parsed as HTML. */
    private static final Map<String, String> HEADERS = Map.of(
            "Content-Security-Policy", "default-src 'self'; img-src data:; frame-ancestors 'none'; base-uri 'none'",
            "X-Content-Type-Options", "nosniff",
            "Cache-Control", "no-cache");

    private record File(String resource, String type) {}

    private static final Map<String, File> FILES = Map.of(
            PATH,
            new File("index.html", "text/html"),
            PATH + "page.css",
            new File("page.css", "text/css"),
            PATH + "runbook.md",
            new File("runbook.md", "text/plain"),
            PATH + "page.js",
            new File("page.js", "text/javascript"));

    private StatusPage() {}

    /** Returns whether the path belongs to the page.  */
    static boolean contains(String path) {
        return FILES.containsKey(path);
    }

    /** The address is relative, so that it also works behind a proxy that adds a prefix. */
    static Reply redirect() {
        return Reply.bare(302).with(Map.of("Location", "regent/", "Cache-Control", "no-store"));
    }

    static Optional<Reply> file(String path) {
        return Optional.ofNullable(FILES.get(path)).map(file -> {
            try (InputStream in = StatusPage.class.getResourceAsStream(file.resource())) {
                return new Reply(
                                200,
                                file.type() + "; charset=utf-8",
                                new String(in.readAllBytes(), StandardCharsets.UTF_8))
                        .with(HEADERS);
            } catch (IOException e) {
                throw new UncheckedIOException(e);
            }
        });
    }

    /**
     * Returns the response to {@link Route#PAGE_DATA}. It uses the last HA cycle, so open pages put no load on the DCS.
     */
    public static Map<String, Object> cluster(LocalNode local, StatusBoard board, List<Event> events) {
        Optional<Cycle> cycle = board.last();
        ClusterView cluster = cycle.map(Cycle::cluster).or(board::cluster).orElse(ClusterView.UNKNOWN);
        Map<String, Object> json = ClusterJson.of(cluster, local.scope());
        json.put("reported_by", local.name().value());
        json.put("version", Agent.OWN_VERSION);
        json.put("dcs_reachable", cycle.isPresent() && cluster.reachable());
        json.put("upstreams", upstreams(cluster));
        json.put("absent", List.copyOf(cluster.absentMembers()));
        json.put(
                "candidates",
                cycle.map(last -> CandidatesJson.of(last, last.node().postgres()))
                        .orElse(List.of()));
        json.put(
                "events",
                events.stream()
                        .skip(Math.max(0, events.size() - EVENTS_MAX))
                        .map(ApiJson::fields)
                        .toList());
        return json;
    }

    /** Returns, for each standby, the member that it should stream from. */
    private static Map<String, String> upstreams(ClusterView cluster) {
        Map<String, String> upstreams = new TreeMap<>();
        for (MemberView member : cluster.members()) {
            if (!cluster.isLeader(member.name())) {
                cluster.cascadeAbove(member.name(), member.tags()).stream()
                        .findFirst()
                        .or(cluster::leaderMember)
                        .ifPresent(upstream -> upstreams.put(
                                member.name().value(), upstream.name().value()));
            }
        }
        return upstreams;
    }
}
