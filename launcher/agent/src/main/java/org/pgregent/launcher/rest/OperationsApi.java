package org.pgregent.launcher.rest;

import java.time.Duration;
import java.util.LinkedHashMap;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import org.pgregent.core.agent.OrderBoard.Answer;
import org.pgregent.core.model.Conversions;
import org.pgregent.core.model.NodeOrder;
import org.pgregent.core.model.RestartRequest;
import org.pgregent.core.model.ScheduledTime;
import org.pgregent.launcher.rest.RestApi.Reply;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Restart, reload and reinitialise of this very node. What is wrong with the request itself is said here; all else is for the
 * agent's rules to decide. Safe for use by many threads; a restart is answered when it has ended.
 */
public final class OperationsApi {

    private static final Logger LOG = LoggerFactory.getLogger(OperationsApi.class);
    private static final Set<String> ROLES = Set.of("primary", "standby_leader", "replica");

    /** What a pass of the agent may take, many times over. */
    private static final Duration SOON = Duration.ofMinutes(1);

    /** A stop that hangs, the wait for the lease, and what a checkpoint takes. */
    private static final Duration BESIDE_THE_START = Duration.ofMinutes(15);

    private final NodeDesk desk;

    OperationsApi(NodeDesk desk) {
        this.desk = desk;
    }

    public static OperationsApi over(AgentDesk desk) {
        return new OperationsApi(desk);
    }

    Reply failsafe(Map<String, Object> body) {
        return FailsafeApi.answer(desk, body);
    }

    /** Now, or at a time. */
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
            return reply(desk.ask(new NodeOrder.PlanRestart(at, request), SOON), 202, 409);
        }
        Duration patience = request.timeout().orElse(desk.startTimeout()).plus(BESIDE_THE_START);
        return reply(desk.ask(new NodeOrder.Restart(request), patience), 200, 503);
    }

    private Optional<Reply> refusal(String key, String value) {
        return switch (key) {
            case "schedule" ->
                desk.paused()
                        ? Optional.of(Reply.text(500, "Can't schedule restart in the paused state"))
                        : TimeCheck.refusal(value, "restart", desk.wall());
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
            case "restart_pending" -> Optional.empty();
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

    /** Takes a planned restart back. */
    Reply cancelRestart() throws InterruptedException {
        return reply(desk.ask(new NodeOrder.CancelRestart(), SOON), 200, 404);
    }

    /** Answers when it has begun. */
    Reply reinitialize(Map<String, Object> body) throws InterruptedException {
        NodeOrder.Reinitialize order = new NodeOrder.Reinitialize(flag(body, "force"), flag(body, "from_leader"));
        // Other fields may hold anything, such as a password.
        LOG.info("received reinitialize request: {}", order);
        return reply(desk.ask(order, SOON), 200, 503);
    }

    private static boolean flag(Map<String, Object> body, String key) {
        return Optional.ofNullable(body.get(key)).flatMap(Conversions::bool).orElse(false);
    }

    /** As SIGHUP does. */
    Reply reload() {
        desk.reload();
        return Reply.text(202, "reload scheduled");
    }

    private static Reply reply(Optional<Answer> answer, int done, int refused) {
        return answer.map(a -> Reply.text(a.done() ? done : refused, a.text()))
                .orElseGet(() -> Reply.text(
                        503, "the agent has not answered yet; the operation may be in progress: look at /patroni"));
    }
}
