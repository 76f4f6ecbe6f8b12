package org.pgregent.rest;

import java.time.Duration;
import java.util.LinkedHashMap;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import org.pgregent.core.agent.PendingRequests.Answer;
import org.pgregent.core.model.Conversions;
import org.pgregent.core.model.NodeRequest;
import org.pgregent.core.model.RestartRequest;
import org.pgregent.core.model.ScheduledTime;
import org.pgregent.rest.RestApi.Reply;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Handles restart, reload and reinitialize requests for this node. This class only validates the request; the agent's
 * rules decide whether to execute it. Thread-safe; an immediate restart blocks until it has finished.
 */
public final class OperationsApi {

    private static final Logger LOG = LoggerFactory.getLogger(OperationsApi.class);
    private static final Set<String> ROLES = Set.of("primary", "standby_leader", "replica");

    /** How long a REST request waits for the HA cycle to accept or reject it; far longer than a normal cycle. */
    private static final Duration ANSWER_TIMEOUT = Duration.ofMinutes(1);

    /** Added to the start timeout when waiting for a restart, to allow for delays such as a slow checkpoint. */
    private static final Duration RESTART_MARGIN = Duration.ofMinutes(15);

    private final NodeOperations node;

    OperationsApi(NodeOperations node) {
        this.node = node;
    }

    public static OperationsApi over(AgentNodeOperations node) {
        return new OperationsApi(node);
    }

    Reply failsafe(Map<String, Object> body) {
        return FailsafeApi.answer(node, body);
    }

    Reply restart(Map<String, Object> body) throws InterruptedException {
        for (Map.Entry<String, Object> field : body.entrySet()) {
            Optional<Reply> refusal = refusal(field.getKey(), String.valueOf(field.getValue()));
            if (refusal.isPresent()) {
                return refusal.get();
            }
        }
        Map<String, Object> filters = new LinkedHashMap<>(body);
        Object schedule = filters.remove("schedule");
        RestartRequest request = new RestartRequest(filters);
        LOG.info("received restart request: {}", HandoverApi.printable(body));
        if (schedule != null) {
            String at = ScheduledTime.parse(schedule.toString()).orElseThrow().iso();
            return reply(node.submit(new NodeRequest.PlanRestart(at, request), ANSWER_TIMEOUT), 202, 409);
        }
        Duration timeout = request.timeout().orElse(node.startTimeout()).plus(RESTART_MARGIN);
        return reply(node.submit(new NodeRequest.Restart(request), timeout), 200, 503);
    }

    private Optional<Reply> refusal(String key, String value) {
        return switch (key) {
            case "schedule" ->
                node.paused()
                        ? Optional.of(Reply.text(500, "Can't schedule restart in the paused state"))
                        : ScheduleValidator.refusal(value, "restart", node.wall());
            case "role" ->
                ROLES.contains(value)
                        ? Optional.empty()
                        : bad("PostgreSQL role should be either primary, standby_leader, or replica");
            case "postgres_version" -> version(value);
            case "timeout" ->
                Conversions.integer(value, "s")
                                .filter(seconds -> seconds > 0 && seconds <= Integer.MAX_VALUE)
                                .isPresent()
                        ? Optional.empty()
                        : bad("Timeout should be a positive number of seconds");
            // Limit the length: the value is stored in the member key, and a large or deeply nested value would make
            // that key unreadable.
            case "restart_pending" ->
                value.length() <= 20 ? Optional.empty() : bad("restart_pending should be true or false");
            case "drain" ->
                Conversions.bool(value).isPresent() ? Optional.empty() : bad("drain should be true or false");
            default -> bad("Unknown filter for the scheduled restart: " + key.replace("<", "&lt;"));
        };
    }

    private static Optional<Reply> version(String value) {
        try {
            return RestartRequest.versionNumber(value).isPresent()
                    ? Optional.empty()
                    : bad("Invalid PostgreSQL version format: X.Y or X.Y.Z is accepted: " + value);
        } catch (NumberFormatException noNumber) {
            return bad("Invalid PostgreSQL version: " + value);
        }
    }

    private static Optional<Reply> bad(String text) {
        return Optional.of(Reply.text(400, text));
    }

    Reply cancelRestart() throws InterruptedException {
        return reply(node.submit(new NodeRequest.CancelRestart(), ANSWER_TIMEOUT), 200, 404);
    }

    /** Requests a reinit and replies as soon as it has started. */
    Reply reinitialize(Map<String, Object> body) throws InterruptedException {
        NodeRequest.Reinitialize request = new NodeRequest.Reinitialize(flag(body, "force"), flag(body, "from_leader"));
        // Log only the parsed flags, because other fields of the body could contain a password.
        LOG.info("received reinitialize request: {}", request);
        return reply(node.submit(request, ANSWER_TIMEOUT), 200, 503);
    }

    private static boolean flag(Map<String, Object> body, String key) {
        return Optional.ofNullable(body.get(key)).flatMap(Conversions::bool).orElse(false);
    }

    Reply reload() {
        node.reload();
        return Reply.text(202, "reload scheduled");
    }

    private static Reply reply(Optional<Answer> answer, int done, int refused) {
        return answer.map(a -> Reply.text(a.done() ? done : refused, a.text()))
                .orElseGet(() -> Reply.text(
                        503, "the agent has not answered yet; the operation may be in progress, check GET /patroni"));
    }
}
