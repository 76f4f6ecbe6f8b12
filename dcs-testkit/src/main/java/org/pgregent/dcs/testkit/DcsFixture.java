package org.pgregent.dcs.testkit;

import java.io.IOException;
import java.time.Duration;
import java.util.Set;
import org.pgregent.dcs.spi.Dcs;

/**
 * Controls the DCS under test: opens connections and injects faults. One fixture serves all tests of a
 * {@link DcsContract}, and each test undoes the faults that it injected. Tests that need an ability missing from
 * {@link #abilities} are skipped; the methods for such an ability must throw {@link UnsupportedOperationException}, as
 * they do by default.
 */
public interface DcsFixture extends AutoCloseable {

    /** An optional feature of the DCS, or a fault that the fixture can inject. */
    enum Ability {
        /** The fixture implements {@link #outage} and {@link #recover}. */
        OUTAGE,
        /** The fixture implements {@link #freeze} and {@link #thaw}. */
        FREEZE,
        /**
         * The fixture implements {@link #connectToCutOffServer}, {@link #cutOffFromQuorum} and {@link #rejoinQuorum}.
         */
        CUT_OFF,
        /** The fixture implements {@link #restart}. */
        RESTART,
        /** {@link Dcs#readAll} returns an atomic snapshot of all keys. */
        ATOMIC_READ,
        /**
         * If a node reconnects, as after an agent restart, {@link Dcs#grant} returns the lease that the node held on
         * its previous connection instead of a new lease.
         */
        RESUMES_PREVIOUS_LEASE,
        /** The fixture implements {@link #connectThrough}. */
        LOSE_ANSWERS
    }

    Set<Ability> abilities();

    /**
     * Returns a short lease ttl that the DCS accepts; tests wait for leases with this ttl to expire. The DCS must also
     * accept two longer values: this ttl plus about 30 s, and this ttl plus {@link #recoveryTime}.
     */
    Duration ttl();

    /**
     * Returns the size of the largest value that the DCS must accept. A value of 8 MiB or twice this size, whichever is
     * larger, must be refused, not truncated.
     */
    int largestValueBytes();

    /** Returns how long calls may continue to fail after a fault has been undone. */
    Duration recoveryTime();

    /**
     * Opens a new connection. To simulate an agent restart, tests close a connection and connect again with the same
     * {@code node}; the fixture must then use the same state directory.
     */
    Dcs connect(String node) throws Exception;

    /** Opens a connection that uses only the server that {@link #cutOffFromQuorum} isolates. */
    default Dcs connectToCutOffServer(String node) throws Exception {
        throw new UnsupportedOperationException("this fixture cannot isolate a DCS server from its quorum");
    }

    /** Opens a connection that reaches the servers only at ports from {@link LossyNetwork#portTo}. */
    default Dcs connectThrough(LossyNetwork network, String node) throws Exception {
        throw new UnsupportedOperationException("this fixture cannot lose the answers of the DCS");
    }

    /** Makes all servers unreachable and breaks their connections. */
    default void outage() throws Exception {
        throw new UnsupportedOperationException("this fixture cannot simulate a DCS outage");
    }

    /** Makes the servers reachable again after {@link #outage}. */
    default void recover() throws Exception {
        throw new UnsupportedOperationException("this fixture cannot simulate a DCS outage");
    }

    /** Makes all servers stop responding while their connections stay open, as with SIGSTOP. */
    default void freeze() throws Exception {
        throw new UnsupportedOperationException("this fixture cannot freeze the DCS");
    }

    /** Resumes the servers after {@link #freeze}. */
    default void thaw() throws Exception {
        throw new UnsupportedOperationException("this fixture cannot freeze the DCS");
    }

    /** Isolates one server from the other servers. Clients can still reach it. */
    default void cutOffFromQuorum() throws Exception {
        throw new UnsupportedOperationException("this fixture cannot isolate a DCS server from its quorum");
    }

    /** Reconnects the server that {@link #cutOffFromQuorum} isolated. */
    default void rejoinQuorum() throws Exception {
        throw new UnsupportedOperationException("this fixture cannot isolate a DCS server from its quorum");
    }

    /** Kills all servers at once and restarts them with their data on disk. */
    default void restart() throws Exception {
        throw new UnsupportedOperationException("this fixture cannot restart the DCS");
    }

    /** Stops the DCS servers. */
    @Override
    void close() throws IOException;
}
