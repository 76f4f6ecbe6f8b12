package org.pgregent.launcher.rest;

import java.time.Duration;
import java.time.Instant;
import java.util.Map;
import java.util.Optional;
import org.pgregent.core.agent.Acceptances;
import org.pgregent.core.agent.OrderBoard.Answer;
import org.pgregent.core.model.Lsn;
import org.pgregent.core.model.NodeName;
import org.pgregent.core.model.NodeOrder;

/** What a person's request to this very node needs of its agent. For many threads. */
interface NodeDesk {

    /** As the agent last saw it. */
    boolean paused();

    /** How long a primary may take to start, as the agent last saw it. */
    Duration startTimeout();

    /** Waits until the agent has answered. Empty if it has not within that time; then the order is withdrawn. */
    Optional<Answer> ask(NodeOrder order, Duration atMost) throws InterruptedException;

    /** Has this node's configuration read again, soon. */
    void reload();

    /** As the agent last saw it. */
    boolean failsafeMode();

    /** A primary asks this node not to lead. Blocks until the acceptance is on disk. */
    Acceptances.Answer accept(NodeName primary, Map<String, Lsn> slots);

    /** The end of this node's WAL as the agent last saw it; zero if unknown. */
    Lsn position();

    /** Scope and name, as {@link FailsafeApi#member} writes them. */
    String member();

    Instant wall();
}
