package org.pgregent.core.port;

import java.io.IOException;
import java.time.Duration;
import java.util.Map;
import java.util.function.Consumer;
import org.pgregent.core.model.FailsafeMap;
import org.pgregent.core.model.FailsafeView.Answer;
import org.pgregent.core.model.Lsn;
import org.pgregent.core.model.NodeName;

/** The I/O of failsafe mode: sends {@code POST /failsafe}, and saves on disk which requests this node accepted. */
public interface Failsafe {

    /** The body of {@code POST /failsafe}. */
    record Call(NodeName name, String connUrl, String apiUrl, Map<String, Lsn> slots) {}

    /**
     * Sends {@code POST /failsafe} to all members asynchronously, with one retry after a timeout. {@code done} is
     * called once, on any thread, with the answers of the members that accepted.
     */
    void sendToMembers(FailsafeMap members, Call call, Duration timeout, Consumer<Map<String, Answer>> done);

    /** Returns the primaries whose failsafe requests the previous agent accepted, and each promise's duration. */
    Map<NodeName, Duration> loadAccepted();

    /** Durably saves the primaries whose failsafe requests this node accepted. Must not be called concurrently. */
    void saveAccepted(Map<NodeName, Duration> accepted) throws IOException;
}
