package org.pgregent.core.port;

import java.io.IOException;
import java.time.Duration;
import java.util.Map;
import java.util.function.Consumer;
import org.pgregent.core.model.FailsafeMap;
import org.pgregent.core.model.Lsn;
import org.pgregent.core.model.NodeName;

/** What failsafe mode needs: requests to the members, and a note that outlives the agent and a power cut. */
public interface Failsafe {

    /** The body of {@code POST /failsafe}. */
    record Call(NodeName name, String connUrl, String apiUrl, Map<String, Lsn> slots) {}

    /**
     * Asks all members at once, each a second time if it does not answer within the timeout, and returns at once.
     *
     * @param done called once, on any thread, with the members that accepted and for how long each is bound
     */
    void ask(FailsafeMap members, Call call, Duration timeout, Consumer<Map<String, Duration>> done);

    /** The note that the former agent left: the primaries it had accepted, and for how long. */
    Map<NodeName, Duration> noted();

    /** Replaces the note. Blocks until it is on disk; one thread at a time. */
    void note(Map<NodeName, Duration> accepted) throws IOException;
}
