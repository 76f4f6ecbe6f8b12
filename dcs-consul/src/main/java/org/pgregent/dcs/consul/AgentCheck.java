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
 * Warns of settings of the Consul agent that a lease does not go with.
 *
 * <ul>
 *   <li>It takes its machine out of the catalogue when it is ended: Consul ends all sessions of such a machine at once, no matter how
 *       much of their time is left, which is the one way for another node to get our keys while we count on them.
 *   <li>It is a server that takes long to notice a dead leader, as Consul does by default: nothing is renewed meanwhile.
 * </ul>
 */
final class AgentCheck {

    private static final Logger LOG = LoggerFactory.getLogger(AgentCheck.class);
    private static final Duration ANSWER = Duration.ofSeconds(5);

    /** An election may take three times as long, and PostgreSQL is stopped 11 s after the last renewal with the usual ttl of 30 s. */
    private static final Duration HEARTBEAT_MAX = Duration.ofSeconds(2);

    private AgentCheck() {}

    /** In the background; no caller waits for it. */
    static void start(ConsulHttp http, ConsulSettings settings) {
        Thread thread = new Thread(() -> check(http, settings), "consul-agent-check");
        thread.setDaemon(true);
        thread.start();
    }

    private static void check(ConsulHttp http, ConsulSettings settings) {
        try {
            ConsulHttp.Answer answer = http.get("/v1/agent/self", DcsDeadline.in(ANSWER));
            if (answer.status() != 200) {
                return;
            }
            if (electsSlowly(answer.body())) {
                LOG.warn(
                        "the Consul server at {} may take longer to elect a leader than this node can wait with its lease: set"
                                + " raft_multiplier = 1 in the section performance of all servers",
                        settings.address());
            }
            if (leaves(answer.body())) {
                LOG.warn(
                        "the Consul agent at {} leaves the cluster when it is ended, which ends the lease of this node at"
                                + " once: set leave_on_terminate = false there",
                        settings.address());
            }
        } catch (DcsException | JsonParseException | IllegalStateException | DateTimeParseException e) {
            LOG.debug("the settings of the agent are not known", e);
        }
    }

    static boolean leaves(String self) {
        JsonObject debug = JsonParser.parseString(self).getAsJsonObject().getAsJsonObject("DebugConfig");
        return debug != null
                && debug.get("LeaveOnTerm") != null
                && debug.get("LeaveOnTerm").getAsBoolean();
    }

    /** Only a server knows: the setting of another agent says nothing about its servers. */
    static boolean electsSlowly(String self) {
        JsonObject debug = JsonParser.parseString(self).getAsJsonObject().getAsJsonObject("DebugConfig");
        if (debug == null
                || debug.get("ServerMode") == null
                || !debug.get("ServerMode").getAsBoolean()
                || debug.get("ConsulRaftHeartbeatTimeout") == null) {
            return false;
        }
        // As Go writes it: 5s, 500ms.
        String heartbeat = debug.get("ConsulRaftHeartbeatTimeout").getAsString();
        return !heartbeat.endsWith("ms") && Duration.parse("PT" + heartbeat).compareTo(HEARTBEAT_MAX) > 0;
    }
}
