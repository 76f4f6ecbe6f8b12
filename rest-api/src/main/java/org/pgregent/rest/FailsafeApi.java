package org.pgregent.rest;

import java.net.URLEncoder;
import java.nio.charset.StandardCharsets;
import java.util.Map;
import java.util.TreeMap;
import org.pgregent.core.agent.FailsafeResponder;
import org.pgregent.core.model.Lsn;
import org.pgregent.core.model.NodeName;
import org.pgregent.rest.RestApi.Reply;

/** Handles {@code POST /failsafe}. Thread-safe. */
public final class FailsafeApi {

    public static final String ACCEPTED = "Accepted";

    /** This header holds the number of seconds for which the responding member will not try to become leader. */
    public static final String TTL_HEADER = "Regent-Ttl";

    /** The header with the responder's name, so that the primary can check that the intended member answered. */
    public static final String MEMBER_HEADER = "Regent-Member";

    /** The header with the responder's WAL position, in bytes. */
    public static final String POSITION_HEADER = "lsn";

    private FailsafeApi() {}

    public static String member(String scope, String name) {
        return URLEncoder.encode(scope + "/" + name, StandardCharsets.UTF_8);
    }

    /**
     * Answers a primary's failsafe request. The URLs in the request are ignored, because a standby that followed a
     * forged URL would send its replication password there.
     */
    static Reply answer(NodeOperations node, Map<String, Object> body) {
        if (!node.failsafeMode()) {
            return modeOff();
        }
        if (!(body.get("name") instanceof String name) || !NodeName.isValid(name)) {
            return Reply.page(400, "Bad Request");
        }
        FailsafeResponder.Answer answer = node.accept(new NodeName(name), slots(body));
        return switch (answer.outcome()) {
            case ACCEPTED ->
                Reply.text(200, ACCEPTED)
                        .with(Map.of(
                                POSITION_HEADER,
                                Long.toString(node.position().bytes()),
                                MEMBER_HEADER,
                                node.member(),
                                TTL_HEADER,
                                Long.toString(answer.binds().toSeconds())));
            case MODE_OFF -> modeOff();
            case LEADS -> Reply.text(500, "Running as a leader");
            case UNKNOWN_CALLER -> Reply.text(403, "the name in the request is not another member of this cluster");
            case NOT_NOTED -> Reply.text(503, "could not record the failsafe request in this node's state directory");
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
