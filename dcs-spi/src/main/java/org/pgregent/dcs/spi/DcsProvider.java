package org.pgregent.dcs.spi;

import java.time.Duration;
import java.util.Map;
import java.util.Set;

/** The door to a kind of store; found by {@link java.util.ServiceLoader}, hence with a public constructor without arguments. */
public interface DcsProvider {

    /** Short, lower case and unique on the class path, such as {@code zookeeper}. */
    String name();

    /** The top-level sections of the configuration this provider answers for; the first one is the usual. */
    default Set<String> sections() {
        return Set.of(name());
    }

    /**
     * The values that this store takes for keys that its section lacks: texts, numbers and booleans by the key's name. The store
     * applies them itself; the agent only shows them, for the keys that its schema knows.
     */
    default Map<String, Object> defaults() {
        return Map.of();
    }

    /** Below this ttl the store cannot keep a lease reliably. */
    Duration shortestTtl();

    /**
     * Opens a connection without waiting for the store to answer; the first call does that.
     *
     * @throws DcsRefusedException if the configuration can never work; the message names key, value and remedy, one problem a
     *     line
     */
    Dcs connect(DcsConfig config) throws DcsException;

    /**
     * For a client that is no member, such as regentctl: as {@link #connect}, but starts no server
     * and leaves this node's lease alone.
     */
    default Dcs visit(DcsConfig config) throws DcsException {
        return connect(config);
    }

    /**
     * Checks whether the configuration can work, as far as its text and the files it names tell. Starts no
     * server and does not wait for the store.
     *
     * @throws DcsRefusedException as {@link #connect}
     */
    default void check(DcsConfig config) throws DcsException {
        connect(config).close();
    }
}
