package org.pgregent.rest;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;

/** Checks that docs/rest-reference.md matches {@link Route}. {@code bin/dev/write-reference} regenerates the file. */
class RestReferenceTest {

    private static final Path FILE = Path.of("../docs/rest-reference.md");

    private static final String PAGE = """
            # REST reference

            This page is generated from the route table by `bin/dev/write-reference`; do not edit it. [REST API](rest.md) explains
            access control and the limits. Request bodies are JSON objects.

            An *administrator* is a caller that passes [all configured checks](rest.md#access-control-for-modifying-requests). An
            *operator* is an administrator, the local host or a member. A *primary* is an administrator whose member key may have expired.
            A *viewer* is an operator, or has a token from `regentctl page`. *Authenticated* means an administrator with a password or
            a client certificate.

            While an agent that has just started waits for the DCS, it serves only the status page, `/regent/health`,
            `/regent/logs` and `POST /failsafe`, and
            answers everything else with 503.

            | Endpoint | Caller | Meaning |
            | --- | --- | --- |
            %s
            ## Health checks

            A health check returns 200 if this node matches, and otherwise 503. `GET` also returns the body of `/patroni`; `HEAD` and
            `OPTIONS` return none, and are health checks on any path, so use `GET` for `/liveness` and `/readiness`.

            | Path | Matches |
            | --- | --- |
            | `/`, `/primary`, `/read-write`, `/master` | The leader, unless the cluster is a standby cluster or strict mode holds clients back |
            | `/leader` | The node that holds the leader key |
            | `/standby-leader` | The leader of a standby cluster |
            | `/replica` | A running standby without the tag `noloadbalance` |
            | `/read-only` | Such a standby, or the leader |
            | `/sync`, `/synchronous`, `/quorum` | Such a standby that is synchronous, or a member of the quorum |
            | `/async`, `/asynchronous` | Such a standby that is neither |
            | `/read-only-sync`, `/read-only-quorum` | The same as `/sync` or `/quorum`, or the leader |
            | `/health` | Any node whose PostgreSQL is running |

            For standbys, `?lag=16MB` limits the replay lag, and `?replication_state=streaming` requires that state. `?tag_NAME=VALUE`
            requires a tag, except in the first three rows.
            """;

    private static String meaning(Route route) {
        return switch (route) {
            case LIVENESS ->
                "200 while the HA loop runs, and 503 if it has stalled."
                        + " It does not query PostgreSQL. Use it as a liveness probe.";
            case READINESS ->
                "200 on the leader, and on a standby that streams and is within `?lag=` (default:"
                        + " `maximum_lag_on_failover`). With `mode=write`,"
                        + " received WAL counts instead of replayed WAL.";
            case STATUS -> "This node's state, role, timeline and WAL positions.";
            case CLUSTER -> "The members with their roles and lag, and any scheduled switchover.";
            case HISTORY -> "The timeline switches.";
            case CONFIG -> "The dynamic configuration.";
            case FAILSAFE_MEMBERS -> "The members in the `/failsafe` key, or 502 if there is none.";
            case METRICS -> "The [metrics](rest.md#metrics) for Prometheus.";
            case PAGE ->
                "The [status page](health.md#the-status-page)."
                        + " A browser that opens `/` or `/regent` is redirected to it.";
            case PAGE_DATA -> "What the status page shows. It is taken from the last HA cycle.";
            case HEALTH -> "The [problems of the cluster](health.md), with their remedies.";
            case NODE_HEALTH -> "The problems of this node only.";
            case RECOVERY ->
                "The signed notices of `regent recover`, from which a lost machine learns that it must stop.";
            case EXPLAIN ->
                "The last HA decision with its rule and inputs, why each member can or cannot become"
                        + " leader, the remaining lease time, and the phases of the last failover and switchover.";
            case DECISIONS -> "The last 100 distinct HA decisions, oldest first.";
            case CAUSES -> "For each timeline whose end this agent saw, the cause and the phases of the leader change.";

            case LOGS ->
                "The last `lines` of the agent's log, or of `?of=postgres` or `?of=pooler`."
                        + " `?after=` takes the `cursor` of the previous response.";
            case ADMIN_READ -> "The queries of the [administration API](api-reference.md).";
            case ADMIN_CHANGE -> "Its actions. Those for backups, restores and upgrades also need a password.";
            case READ_EVENTS -> "Returns this member's [events](events.md) to another.";
            case ANNOUNCE_EVENTS -> "Makes this member read the events of another.";
            case CHECK_CONFIG ->
                "Returns the `errors` that this node finds in the"
                        + " proposed `parameters` and `pooler`. It changes nothing.";
            case DRAIN ->
                "What would be in the way of a [drain](pgbouncer.md) now:"
                        + " poolers and, on the primary, long transactions.";
            case SOURCE ->
                "In a standby cluster, for each server of the source:"
                        + " whether it accepts writes, and how much of its WAL this node lacks.";
            case EVENTS -> "The server-sent events `node` and `cluster`: first the current state, then each change.";
            case CA ->
                "The certificates in `restapi.cafile`, if `restapi.verify_members` is on."
                        + " `regent connect` compares them with its fingerprint.";
            case TOPOLOGY -> "The [topology stream](rest.md#the-topology-stream) for applications.";
            case SWITCHOVER ->
                "Hands over from `leader` to `candidate`, or to any eligible member."
                        + " Optional: `scheduled_at`, and `drain: false`.";
            case CANCEL_SWITCHOVER -> "Cancels the scheduled switchover.";
            case FAILOVER ->
                "Promotes `candidate`, also without a leader. For `accept_data_loss`,"
                        + " see [what a failover waives](safety.md#what-a-failover-request-waives).";
            case RESTART ->
                "Restarts PostgreSQL. Optional: `schedule`, `timeout`, `drain`,"
                        + " and the conditions `role`, `postgres_version` and `restart_pending`.";
            case CANCEL_RESTART -> "Cancels the scheduled restart.";
            case REINITIALIZE -> "Replaces this standby's data with a new clone. Optional: `force` and `from_leader`.";
            case RELOAD -> "Reloads the agent's configuration files.";
            case PATCH_CONFIG -> "Merges the body into the dynamic configuration; `null` removes a key.";
            case PUT_CONFIG -> "Replaces the dynamic configuration.";
            case FAILSAFE -> "Asks this member to accept the caller as primary in [failsafe mode](failsafe.md).";
            case SIGTERM -> "Is acknowledged and does nothing, as with Patroni on Linux.";
            case CITUS -> "Is acknowledged and does nothing, because Citus is not supported.";
            case MPP -> "The same as `/citus`.";
            case HEALTH_CHECK -> "Any other path is a [health check](#health-checks).";
            case UNKNOWN -> "Any other path under `/regent` returns 404, with the list of these endpoints.";
        };
    }

    @Test
    void thePageIsUpToDate() throws IOException {
        String now = PAGE.formatted(Stream.of(Route.values())
                .map(route -> "| `%s %s` | %s | %s |\n"
                        .formatted(
                                route.method,
                                route.path,
                                route.access.name().toLowerCase(java.util.Locale.ROOT),
                                meaning(route)))
                .collect(Collectors.joining()));
        if (Boolean.getBoolean("rewrite")) {
            Files.writeString(FILE, now);
        }
        assertThat(FILE)
                .content()
                .as("run bin/dev/write-reference and commit the difference")
                .isEqualTo(now);
    }
}
