package org.pgregent.dcs.consul;

import com.google.gson.JsonObject;
import com.google.gson.JsonParseException;
import com.google.gson.JsonParser;
import com.google.gson.JsonPrimitive;
import java.time.Duration;
import java.time.format.DateTimeParseException;
import org.pgregent.dcs.spi.DcsDeadline;
import org.pgregent.dcs.spi.DcsException;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Warns about two Consul settings that endanger the lease. A Consul agent that leaves when it is stopped invalidates
 * our sessions at once, so another node could take the leader key while we still run as primary. With a long Raft
 * heartbeat timeout (the default), replacing a failed Consul leader takes long and blocks renewals meanwhile.
 */
final class ConsulConfigCheck {

    private static final Logger LOG = LoggerFactory.getLogger(ConsulConfigCheck.class);
    private static final Duration RESPONSE_TIMEOUT = Duration.ofSeconds(5);

    /**
     * A longer Raft heartbeat timeout causes a warning. A Consul election can block renewals for three times that
     * timeout, and the agent stops PostgreSQL after 11 s without a renewal (with the default ttl of 30 s).
     */
    private static final Duration HEARTBEAT_MAX = Duration.ofSeconds(2);

    private static final String STAYS = "leave_on_terminate = false and skip_leave_on_interrupt = true";

    private ConsulConfigCheck() {}

    static void start(ConsulHttp http, ConsulSettings settings) {
        Thread thread = new Thread(() -> check(http, settings), "consul-agent-check");
        thread.setDaemon(true);
        thread.start();
    }

    private static void check(ConsulHttp http, ConsulSettings settings) {
        try {
            ConsulHttp.RawResponse answer = http.get("/v1/agent/self", DcsDeadline.in(RESPONSE_TIMEOUT));
            if (answer.status() != 200) {
                LOG.info(
                        "Could not check the configuration of the Consul agent at {} (status {}); the token needs"
                                + " agent:read for that. It should have {}",
                        settings.address(),
                        answer.status(),
                        STAYS);
                return;
            }
            if (electsSlowly(answer.body())) {
                LOG.warn(
                        "A leader election of the Consul server at {} may outlast this node's lease; set"
                                + " performance.raft_multiplier = 1 on all Consul servers",
                        settings.address());
            }
            if (leavesWhenStopped(answer.body())) {
                LOG.warn(
                        "The Consul agent at {} leaves the Consul cluster"
                                + " when it is stopped, which invalidates this node's"
                                + " lease immediately; set {} in its configuration",
                        settings.address(),
                        STAYS);
            }
        } catch (DcsException | JsonParseException | IllegalStateException | DateTimeParseException e) {
            LOG.debug("Could not read the Consul agent's configuration from /v1/agent/self", e);
        }
    }

    /** Checks both signals, because some systemd units, such as Debian's, stop Consul with SIGINT. */
    static boolean leavesWhenStopped(String self) {
        JsonObject debug = JsonParser.parseString(self).getAsJsonObject().getAsJsonObject("DebugConfig");
        return debug != null
                && (new JsonPrimitive(true).equals(debug.get("LeaveOnTerm"))
                        || new JsonPrimitive(false).equals(debug.get("SkipLeaveOnInt")));
    }

    /** Returns whether the Raft heartbeat timeout is too long; false for a Consul client agent, which has none. */
    static boolean electsSlowly(String self) {
        JsonObject debug = JsonParser.parseString(self).getAsJsonObject().getAsJsonObject("DebugConfig");
        if (debug == null
                || debug.get("ServerMode") == null
                || !debug.get("ServerMode").getAsBoolean()
                || debug.get("ConsulRaftHeartbeatTimeout") == null) {
            return false;
        }
        // The value is in Go's duration format, such as 5s or 500ms.
        String heartbeat = debug.get("ConsulRaftHeartbeatTimeout").getAsString();
        return !heartbeat.endsWith("ms") && Duration.parse("PT" + heartbeat).compareTo(HEARTBEAT_MAX) > 0;
    }
}
