package org.pgregent.core.port;

import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.function.Consumer;
import org.pgregent.core.model.NodeName;
import org.pgregent.core.model.PeerAnswers.PeerAnswer;
import org.pgregent.core.model.SystemId;

/** The client for the REST APIs of the other members. */
public interface Peers {

    /** A member to query. If it reports a system identifier other than {@code system}, its answer is ignored. */
    record Peer(NodeName name, String apiUrl, Optional<SystemId> system) {
        public Peer(NodeName name, String apiUrl) {
            this(name, apiUrl, Optional.empty());
        }
    }

    /**
     * Queries all peers in parallel and returns immediately. {@code done} receives one result per peer, on any thread,
     * at the latest shortly after the timeout.
     */
    void query(List<Peer> peers, Duration timeout, Consumer<List<PeerAnswer>> done);
}
