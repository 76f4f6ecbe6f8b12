package org.pgregent.rest;

import java.time.Duration;
import java.time.Instant;
import java.util.Map;
import java.util.Optional;
import org.pgregent.core.agent.FailsafeResponder;
import org.pgregent.core.agent.PendingRequests.Answer;
import org.pgregent.core.model.Lsn;
import org.pgregent.core.model.NodeName;
import org.pgregent.core.model.NodeRequest;

/** The REST API's interface to the local agent. Settings are those of the last HA cycle. Thread-safe. */
interface NodeOperations {

    boolean paused();

    Duration startTimeout();

    /** Submits a request to the agent and waits for the answer. On timeout, withdraws the request and returns empty. */
    Optional<Answer> submit(NodeRequest request, Duration timeout) throws InterruptedException;

    /** Reloads this node's configuration asynchronously. */
    void reload();

    boolean failsafeMode();

    /** Handles a primary's {@code POST /failsafe}. An acceptance is written to disk before this method returns. */
    FailsafeResponder.Answer accept(NodeName primary, Map<String, Lsn> slots);

    /** Returns this node's WAL position as of the last HA cycle, or zero if it is unknown. */
    Lsn position();

    /** Returns this node's scope and name in the format of {@link FailsafeApi#member}. */
    String member();

    Instant wall();
}
