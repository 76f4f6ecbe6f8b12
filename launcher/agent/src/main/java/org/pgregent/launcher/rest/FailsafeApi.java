package org.pgregent.launcher.rest;

import java.net.URLEncoder;
import java.nio.charset.StandardCharsets;
import java.util.Map;
import java.util.TreeMap;
import org.pgregent.core.agent.Acceptances;
import org.pgregent.core.model.Lsn;
import org.pgregent.core.model.NodeName;
import org.pgregent.launcher.rest.RestApi.Reply;

/** Answers {@code POST /failsafe}. Safe for use by many threads. */
final class FailsafeApi {

    static final String ACCEPTED = "Accepted";

    /** Our own header: for how many seconds the member that answers is bound. */
    static final String BINDS = "Regent-Ttl";

    /** Our own header: the member that answers. An address may have been copied, or given to another machine. */
    static final String MEMBER = "Regent-Member";

    private FailsafeApi() {}

    static String member(String scope, String name) {
        return URLEncoder.encode(scope + "/" + name, StandardCharsets.UTF_8);
    }

    /** The addresses in the request are not used: a replica would send its replication password there. */
    static Reply answer(NodeDesk desk, Map<String, Object> body) {
        if (!desk.failsafeMode()) {
            return modeOff();
        }
        if (!(body.get("name") instanceof String name) || name.isEmpty() || name.contains("/")) {
            return Reply.page(400, "Bad Request");
        }
        Acceptances.Answer answer = desk.accept(new NodeName(name), slots(body));
        return switch (answer.outcome()) {
            case ACCEPTED ->
                Reply.text(200, ACCEPTED)
                        .with(Map.of(
                                "lsn",
                                Long.toString(desk.position().bytes()),
                                MEMBER,
                                desk.member(),
                                BINDS,
                                Long.toString(answer.binds().toSeconds())));
            case MODE_OFF -> modeOff();
            case LEADS -> Reply.text(500, "Running as a leader");
            case UNKNOWN_CALLER -> Reply.text(403, "name is not that of another member of this cluster");
            case NOT_NOTED -> Reply.text(503, "the acceptance cannot be written to this node's state folder");
        };
    }

    private static Reply modeOff() {
        return Reply.page(502, "Bad Gateway");
    }

    private static Map<String, Lsn> slots(Map<String, Object> body) {
        Map<String, Lsn> slots = new TreeMap<>();
        if (body.get("slots") instanceof Map<?, ?> given) {
            given.forEach((slot, position) -> {
                if (position instanceof Number lsn && lsn.longValue() > 0) {
                    slots.put(slot.toString(), new Lsn(lsn.longValue()));
                }
            });
        }
        return slots;
    }
}
