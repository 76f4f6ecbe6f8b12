package org.pgregent.dcs.etcd;

import java.io.UncheckedIOException;
import java.net.InetAddress;
import java.net.UnknownHostException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Executor;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.stream.Stream;
import javax.naming.NamingException;
import org.pgregent.dcs.spi.DcsDeadline;
import org.pgregent.dcs.spi.DcsException;
import org.pgregent.dcs.spi.DcsUnavailableException;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** The etcd servers: first those from the configuration or DNS SRV records, then the discovered members. */
final class Endpoints {

    private static final Logger LOG = LoggerFactory.getLogger(Endpoints.class);
    private static final Duration PEER_TIMEOUT = Duration.ofSeconds(2);

    private final EtcdSettings settings;
    private final SrvLookup dns;
    private final HttpPages pages;
    private final Executor background;
    private final Map<String, String> lastAddresses = new ConcurrentHashMap<>();
    private final Map<String, CompletableFuture<?>> nameLookups = new HashMap<>();
    private volatile List<Endpoint> configured;
    private volatile List<Endpoint> members = List.of();
    private volatile CompletableFuture<List<Endpoint>> srvLookup = CompletableFuture.completedFuture(List.of());

    Endpoints(EtcdSettings settings, SrvLookup dns, HttpPages pages, Executor background) {
        this.settings = settings;
        this.dns = dns;
        this.pages = pages;
        this.background = background;
        this.configured = settings.hosts();
    }

    /** Returns all known servers, at least one. Blocks on the SRV lookup only until it has succeeded once. */
    List<Endpoint> all(DcsDeadline deadline) throws DcsException {
        if (configured.isEmpty()) {
            awaitLookup(deadline);
        }
        List<Endpoint> all =
                Stream.concat(configured.stream(), members.stream()).distinct().toList();
        for (Endpoint server : all) {
            if (server.needsAddress() && !lastAddresses.containsKey(server.host())) {
                awaitAddress(server.host(), deadline);
            }
        }
        return all;
    }

    /** Waits for the lookup that is running, or for the first one. Each connection attempt starts another. */
    private void awaitAddress(String name, DcsDeadline deadline) throws DcsException {
        CompletableFuture<?> lookup;
        synchronized (this) {
            lookup = nameLookups.computeIfAbsent(name, this::rememberAddress);
        }
        try {
            // Leave most of the time for the request, which may go to another server.
            lookup.get(deadline.leftNanos() / 4, TimeUnit.NANOSECONDS);
        } catch (ExecutionException | TimeoutException e) {
            LOG.debug("The address of etcd server {} is not known yet", name, e);
        } catch (InterruptedException e) {
            throw DcsDeadline.interrupted(e, "etcd");
        }
    }

    /** Stores the client URLs that the etcd members advertise, if they use the configured protocol. */
    void updateMembers(List<Endpoint> announced) {
        boolean tls = configured.get(0).tls();
        List<Endpoint> usable = announced.stream()
                .filter(member -> member.tls() == tls)
                .distinct()
                .toList();
        if (!usable.equals(members)) {
            LOG.debug("The etcd members advertise the client URLs {}", usable);
            members = usable;
        }
    }

    /**
     * Returns the server's last known IP address if gRPC rejects its name, or if the previous DNS lookup failed or
     * hangs, so that reconnecting works during a DNS outage. Otherwise returns {@code server}. Starts the next lookup
     * in the background.
     */
    synchronized Endpoint withDnsFallback(Endpoint server) {
        String name = server.host();
        CompletableFuture<?> previous = nameLookups.getOrDefault(name, CompletableFuture.completedFuture(null));
        boolean finished = previous.isDone();
        if (finished) {
            nameLookups.put(name, rememberAddress(name));
        }
        // Resolve the other servers in advance, in case they are first needed during a DNS outage.
        configured.forEach(other -> nameLookups.computeIfAbsent(other.host(), this::rememberAddress));
        return finished && !previous.isCompletedExceptionally() && !server.needsAddress()
                ? server
                : new Endpoint(lastAddresses.getOrDefault(name, name), server.port(), server.tls());
    }

    private CompletableFuture<?> rememberAddress(String name) {
        return CompletableFuture.runAsync(
                () -> {
                    try {
                        lastAddresses.put(name, InetAddress.getByName(name).getHostAddress());
                    } catch (UnknownHostException e) {
                        throw new UncheckedIOException(e);
                    }
                },
                background);
    }

    /** Repeats the SRV lookup in the background. An empty result leaves the server list unchanged. */
    void refresh() {
        if (settings.srv().isPresent()) {
            lookUp(settings.srv().get());
        }
    }

    private synchronized CompletableFuture<List<Endpoint>> lookUp(EtcdSettings.Srv srv) {
        if (srvLookup.isDone()) {
            srvLookup = CompletableFuture.supplyAsync(() -> resolved(srv), background);
        }
        return srvLookup;
    }

    private List<Endpoint> resolved(EtcdSettings.Srv srv) {
        try {
            Optional<SrvLookup.Found> found = dns.find(srv);
            if (found.isEmpty()) {
                return List.of();
            }
            List<Endpoint> endpoints = found.get().endpoints();
            if (found.get().arePeers()) {
                endpoints = clientsOf(endpoints);
            }
            if (!endpoints.isEmpty()) {
                configured = List.copyOf(endpoints);
                LOG.debug(
                        "Found the etcd servers {} through the SRV record {}",
                        endpoints,
                        found.get().name());
            }
            return endpoints;
        } catch (NamingException e) {
            throw new IllegalStateException("the DNS SRV lookup failed: " + e.getMessage(), e);
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            return List.of();
        }
    }

    private List<Endpoint> clientsOf(List<Endpoint> peers) throws InterruptedException {
        List<Endpoint> clients = new ArrayList<>();
        for (Endpoint peer : peers) {
            clients.addAll(pages.membersKnownTo(peer, PEER_TIMEOUT));
            if (!clients.isEmpty()) {
                break;
            }
        }
        return clients;
    }

    private void awaitLookup(DcsDeadline deadline) throws DcsException {
        EtcdSettings.Srv srv = settings.srv().orElseThrow();
        String where = settings.section() + "." + settings.hostsKey() + " is '" + srv.domain() + "'";
        String remedy = "; add SRV records for _etcd-client._tcp." + srv.domain()
                + " (or _etcd-client-ssl), or list the servers in " + settings.section() + ".hosts";
        try {
            if (lookUp(srv)
                    .get(Math.max(0, deadline.leftNanos()), TimeUnit.NANOSECONDS)
                    .isEmpty()) {
                throw new DcsUnavailableException(where + ", but DNS has no etcd SRV records for this domain" + remedy);
            }
        } catch (TimeoutException e) {
            throw new DcsUnavailableException(
                    where + ", but the DNS SRV lookup did not finish within "
                            + deadline.timeout().toMillis() + " ms",
                    e);
        } catch (ExecutionException e) {
            Throwable cause = e.getCause() == null ? e : e.getCause();
            throw new DcsUnavailableException(where + ": " + cause.getMessage() + remedy, cause);
        } catch (InterruptedException e) {
            throw DcsDeadline.interrupted(e, "etcd");
        }
    }
}
