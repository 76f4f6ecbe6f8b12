package org.pgregent.rest;

import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Optional;
import org.pgregent.core.model.ClusterView;
import org.pgregent.core.model.FailoverRequest;
import org.pgregent.core.model.PeerAnswers.PeerAnswer;
import org.pgregent.core.port.Peers.Peer;

/** The cluster operations behind switchover and failover requests. Thread-safe; calls block a few seconds at most. */
interface ClusterOperations {

    enum Outcome {
        WRITTEN,
        CHANGED_MEANWHILE,
        FAILED
    }

    /** Reads the current cluster state from the DCS. Returns empty if the DCS does not answer. */
    Optional<ClusterView> read();

    /** Overwrites the /failover key with the request. Returns false if the write failed or its outcome is unknown. */
    boolean writeFailoverRequest(FailoverRequest request);

    /** Clears the /failover key if it still has the given version. */
    Outcome cancel(String seenVersion);

    List<PeerAnswer> queryMembers(List<Peer> members);

    /** Returns the reason if this agent, as leader, has rejected a /failover request since the given time. */
    Optional<String> refusalSince(Instant requested);

    /** Triggers the next HA cycle immediately. */
    void wake();

    Instant wall();

    void sleep(Duration time) throws InterruptedException;
}
