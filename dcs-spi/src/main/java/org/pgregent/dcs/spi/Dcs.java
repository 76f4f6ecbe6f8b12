package org.pgregent.dcs.spi;

import java.security.cert.X509Certificate;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;

/**
 * A connection to a distributed configuration store (DCS). Implementations must be thread-safe.
 *
 * <p>A call blocks no longer than its {@code timeout}, plus scheduling delay. It may retry a request only within that
 * time, and only if the request cannot take effect twice. Expected outcomes, such as a write conflict, are return
 * values. The type of an exception states whether the call took effect: {@link DcsUnavailableException} (it did not),
 * {@link DcsIndeterminateException} (it may have, or still may) or {@link DcsRefusedException} (retrying cannot help).
 * If the calling thread is interrupted, the call throws {@link DcsIndeterminateException} and leaves the interrupt flag
 * set.
 *
 * <p>Keys are absolute, slash-separated paths without a trailing slash, such as {@code /service/main/leader}. A key may
 * have both a value and keys below it. Values are arbitrary bytes and may be empty.
 */
public interface Dcs extends AutoCloseable {

    /**
     * Reads all keys below the prefix, at any depth. The result reflects every write that was committed before this
     * call. It need not be an atomic snapshot, so callers make their writes conditional with {@link Expect}.
     *
     * @param prefix a path without a trailing slash; a key equal to the prefix is not returned
     */
    DcsSnapshot readAll(String prefix, Duration timeout) throws DcsException;

    /**
     * Writes the key if the precondition holds, and returns {@link WriteResult.Conflict} otherwise. Every write creates
     * a new version, even if the value is unchanged.
     *
     * <p>If a lease is given, the key is attached to it, in place of any previous lease, and is deleted when the lease
     * expires or is revoked. If that has already happened, nothing is written and the result is
     * {@link WriteResult.LeaseGone} (a conflict is also allowed if the precondition fails too). Without a lease, the
     * key is detached from any previous lease and remains until it is deleted.
     *
     * @throws DcsRefusedException if the value exceeds the size limit that every implementation must have; nothing is
     *     written
     */
    WriteResult put(String key, byte[] value, Expect expect, Optional<Lease> lease, Duration timeout)
            throws DcsException;

    /**
     * Deletes the key if the precondition holds, and returns {@link WriteResult.Conflict} otherwise. Deleting an absent
     * key with {@link Expect#anything()} returns {@link WriteResult.Written}.
     */
    WriteResult delete(String key, Expect expect, Duration timeout) throws DcsException;

    /**
     * Grants a lease with at least the requested ttl. The lease must not expire before {@link Lease#safeTtl()} has
     * elapsed since the start of this call or of the last successful renewal. It may expire later.
     *
     * <p>An implementation may instead resume the lease of this node's previous process. It then returns that lease
     * with its original ttl, and keys may already be attached to it. No other method may resume or extend the previous
     * process's lease.
     *
     * <p>A lease granted earlier keeps its keys until it expires or is revoked, so that the caller can move them to the
     * new lease. The earlier lease must remain renewable if this call fails, but need not if it succeeds.
     *
     * @throws DcsRefusedException if the DCS cannot grant such a lease; the message names the setting to change
     */
    Lease grant(Duration ttl, Duration timeout) throws DcsException;

    /**
     * Renews the lease. A server that has lost its quorum must not confirm a renewal; the call must throw instead.
     *
     * @return true if the DCS has committed the renewal; false if the lease has expired or was revoked, which is final
     *     and means that its keys are deleted
     */
    boolean renew(Lease lease, Duration timeout) throws DcsException;

    /**
     * The result of {@link #renewAndRead}.
     *
     * @param renewed the result of {@link #renew}
     * @param keys the result of a {@link #readAll} that began after the renewal, if the implementation made one
     */
    record Renewal(boolean renewed, Optional<DcsSnapshot> keys) {}

    /**
     * Renews the lease for a caller that is going to read the prefix next. Override this method only if a renewal has
     * to be confirmed by a read anyway: that read can return the keys, which saves the caller a request.
     */
    default Renewal renewAndRead(Lease lease, String prefix, Duration timeout) throws DcsException {
        return new Renewal(renew(lease, timeout), Optional.empty());
    }

    /** Revokes the lease and deletes its keys before returning. Does nothing if the lease no longer exists. */
    void revoke(Lease lease, Duration timeout) throws DcsException;

    /**
     * Starts watching the keys, without waiting for the DCS. Changes made before the watch has become active may be
     * missed.
     *
     * <p>While the watch is active and the DCS is reachable, {@code hint} must be called after a watched key is
     * created, written or deleted, including deletion with its lease. It must also be called at least once after the
     * connection was lost, and the watch must resume by itself. Calls may be late, duplicated, spurious, or merged for
     * several changes, so the caller has to read the keys.
     *
     * @param hint the change callback; it may run on any thread and must not block
     */
    Watch watch(Set<String> keys, Runnable hint);

    /**
     * Switches to the credentials in a reloaded configuration, without affecting leases and watches. It does not
     * contact the DCS. The default ignores the credentials, so they take effect when the agent restarts.
     *
     * @param settings the whole configuration section, as in {@link DcsConfig#settings}
     * @throws DcsRefusedException if the settings are invalid; the previous credentials stay in use
     */
    default void useCredentials(Map<String, Object> settings) throws DcsException {}

    /** Returns the service registry, if the DCS has one and service registration is enabled in the configuration. */
    default Optional<ServiceRegistry> services() {
        return Optional.empty();
    }

    /**
     * A server of the DCS.
     *
     * @param serving whether it answers and is part of a quorum
     * @param embedded whether it runs in this agent's process
     * @param certificate the TLS certificate that it has presented, if the implementation reports that
     */
    record Server(HostPort address, boolean serving, boolean embedded, Optional<X509Certificate> certificate) {
        /** Describes a server without its certificate. */
        public Server(HostPort address, boolean serving, boolean embedded) {
            this(address, serving, embedded, Optional.empty());
        }
    }

    /**
     * Probes the servers of the DCS, so that {@code regentctl health} can report those that are down. No decision
     * depends on the result. It is empty if the implementation does not know the servers.
     */
    default List<Server> servers(Duration timeout) {
        return List.of();
    }

    /**
     * Closes the connection within a few seconds, even if the DCS does not respond. Idempotent. Leases are not revoked
     * and expire normally. Later reads, writes and lease requests throw {@link DcsException}.
     */
    @Override
    void close();
}
