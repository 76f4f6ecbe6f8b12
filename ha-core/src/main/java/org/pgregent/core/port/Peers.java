package org.pgregent.core.port;

import java.time.Duration;
import java.util.List;
import java.util.function.Consumer;
import org.pgregent.core.model.NodeName;
import org.pgregent.core.model.PeerAnswers.PeerAnswer;

/** The client for the REST APIs of the other members. */
public interface Peers {

    record Peer(NodeName name, String apiUrl) {}

    /**
     * Queries all peers in parallel and returns immediately. {@code done} receives one result per peer, on any thread,
     * at the latest shortly after the timeout.
     */
    void query(List<Peer> peers, Duration timeout, Consumer<List<PeerAnswer>> done);
}
