package org.pgregent.it;

import java.io.IOException;
import java.util.Map;

/** A DCS that runs outside the agents, with its connection settings and methods for injecting faults. */
public interface ExternalDcs extends AutoCloseable {

    String provider();

    /** Returns the name of this DCS's section in the agent configuration, such as {@code etcd3}. */
    String section();

    /** Returns the content of this DCS's configuration section, for both the agents and patronictl. */
    Map<String, Object> settings();

    /** Freezes all DCS servers with SIGSTOP. */
    void freeze() throws Exception;

    void thaw() throws Exception;

    /** Kills all DCS servers and restarts them with their existing data. */
    void restart() throws Exception;

    @Override
    void close() throws IOException;
}
