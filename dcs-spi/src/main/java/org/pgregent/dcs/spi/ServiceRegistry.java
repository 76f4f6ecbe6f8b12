package org.pgregent.dcs.spi;

import java.time.Duration;

/**
 * The service discovery catalog that some DCSs, such as Consul, offer to clients. No HA decision depends on it. The
 * rules of {@link Dcs} for timeouts, threads and exceptions also apply here.
 */
public interface ServiceRegistry {

    /** Registers the service, replacing any service with the same ID. */
    void register(Service service, Duration timeout) throws DcsException;

    /** Removes the service with this ID. Does nothing if no such service is registered. */
    void deregister(String id, Duration timeout) throws DcsException;
}
