package org.pgregent.dcs.consul;

import com.google.gson.JsonObject;
import com.google.gson.JsonParseException;
import com.google.gson.JsonParser;
import java.time.Duration;
import java.time.format.DateTimeParseException;
import org.pgregent.dcs.spi.DcsDeadline;
import org.pgregent.dcs.spi.DcsException;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Warns about two Consul settings that endanger the lease. With {@code leave_on_terminate}, stopping Consul invalidates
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
                return;
            }
            if (electsSlowly(answer.body())) {
                LOG.warn(
                        "A leader election of the Consul server at {} may outlast this node's lease; set"
                                + " performance.raft_multiplier = 1 on all Consul servers",
                        settings.address());
            }
            if (leavesOnTerminate(answer.body())) {
                LOG.warn(
                        "The Consul agent at {} leaves the Consul cluster when it is stopped, which invalidates this node's"
                                + " lease immediately; set leave_on_terminate = false in its configuration",
                        settings.address());
            }
        } catch (DcsException | JsonParseException | IllegalStateException | DateTimeParseException e) {
            LOG.debug("Could not read the Consul agent's configuration from /v1/agent/self", e);
        }
    }

    static boolean leavesOnTerminate(String self) {
        JsonObject debug = JsonParser.parseString(self).getAsJsonObject().getAsJsonObject("DebugConfig");
        return debug != null
                && debug.get("LeaveOnTerm") != null
                && debug.get("LeaveOnTerm").getAsBoolean();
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
