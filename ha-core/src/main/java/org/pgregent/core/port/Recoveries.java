package org.pgregent.core.port;

import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.function.Consumer;
import org.pgregent.core.model.QuorumRecovery;
import org.pgregent.core.model.RecoveryNotice;
import org.pgregent.core.model.RecoveryReport;

/** This node's records of {@code regent recover}, and the client that queries those of other agents. Thread-safe. */
public interface Recoveries {

    /** Returns the recoveries that have led to this node's quorum, oldest first. Does not block. */
    List<QuorumRecovery> history();

    /** Whether the notice was signed with the secret of this node's quorum. */
    boolean replacesOwnQuorum(RecoveryNotice notice);

    /** Whether this node knows that its quorum has removed the server with this ID. Reads from the disk. */
    boolean hasLeftQuorum(int serverId);

    /** Returns the notice of this node's removal, if one was saved before the agent restarted. Does not block. */
    Optional<RecoveryNotice> savedRemoval();

    /** Blocks until the notice is on disk. */
    void saveRemoval(RecoveryNotice notice) throws IOException;

    /**
     * Asks another agent for its report, without blocking. {@code done} is called once, on any thread, at the latest
     * shortly after the timeout.
     */
    void query(String apiUrl, Duration timeout, Consumer<Optional<RecoveryReport>> done);
}
