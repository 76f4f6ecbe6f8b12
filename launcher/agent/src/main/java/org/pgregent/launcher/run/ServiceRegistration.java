package org.pgregent.launcher.run;

import java.net.URI;
import java.time.Duration;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicReference;
import org.pgregent.core.agent.LocalNode;
import org.pgregent.core.agent.StatusBoard;
import org.pgregent.core.cluster.MemberFields;
import org.pgregent.core.model.HostAndPort;
import org.pgregent.dcs.spi.DcsException;
import org.pgregent.dcs.spi.Service;
import org.pgregent.dcs.spi.ServiceRegistry;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Registers this node in the DCS's service catalog (Consul), with Patroni's names and tags. Each HA cycle only records
 * the desired state. A background thread sends the latest state to the DCS, one call at a time.
 */
final class ServiceRegistration implements AutoCloseable {

    private static final Logger LOG = LoggerFactory.getLogger(ServiceRegistration.class);
    private static final Duration CALL_TIMEOUT = Duration.ofSeconds(3);
    private static final int NAME_MAX = 230;
    private static final Map<String, List<String>> TAGS = Map.of(
            "primary", List.of("primary", "master"),
            "replica", List.of("replica"),
            "standby_leader", List.of("standby-leader"));

    /** The service catalog entry that this node should have. If empty, the node must be deregistered. */
    private record DesiredState(Optional<Service> service) {}

    private final LocalNode local;
    private final Optional<ServiceRegistry> registry;
    private final ExecutorService thread = Executors.newSingleThreadExecutor(task -> {
        Thread created = new Thread(task, "service-registration");
        created.setDaemon(true);
        return created;
    });
    private final AtomicReference<Optional<DesiredState>> pending = new AtomicReference<>(Optional.empty());
    private final String name;
    private volatile String apiUrl;
    private volatile String connUrl;
    private volatile Optional<DesiredState> done = Optional.empty();
    private volatile String lastLoggedError = "";
    private String unknownRole = "";

    ServiceRegistration(LocalNode local, Optional<ServiceRegistry> registry) {
        this.local = local;
        this.apiUrl = local.apiUrl();
        this.connUrl = local.connUrl();
        this.registry = registry;
        this.name = serviceName(local.scope());
        if (registry.isPresent() && !name.equals(local.scope())) {
            LOG.warn("Using {} as consul service name instead of scope name {}", name, local.scope());
        }
    }

    /** Converts the scope to a service name that contains only characters valid in a host name. */
    static String serviceName(String scope) {
        StringBuilder name = new StringBuilder();
        scope.toLowerCase(Locale.ROOT).codePoints().forEach(c -> {
            boolean letter = c >= 'a' && c <= 'z';
            boolean digit = c >= '0' && c <= '9';
            if (c == '.' || c == '_' || c == ' ') {
                name.append('-');
            } else if (letter || digit || c == '-') {
                name.append((char) c);
            } else {
                name.append(String.format(Locale.ROOT, "u%04d", c));
            }
        });
        return name.substring(0, Math.min(name.length(), NAME_MAX));
    }

    void setApiUrl(String newApiUrl) {
        apiUrl = newApiUrl;
    }

    /** Repeats the registration, because a Consul agent keeps using the token with which the service was registered. */
    void registerAgain() {
        done = Optional.empty();
    }

    void setConnUrl(String newConnUrl) {
        connUrl = newConnUrl;
    }

    /** Called on the agent thread after each HA cycle. It does not block or call the DCS. */
    void onCycle(StatusBoard.Cycle cycle) {
        if (registry.isPresent()) {
            update(
                    MemberFields.state(cycle.node()),
                    cycle.settings()
                            .roleOf(
                                    MemberFields.role(cycle.node().postgres()),
                                    cycle.cluster().isLeader(cycle.node().name()))
                            .patroniName(),
                    cycle.settings().ttl());
        }
    }

    /**
     * Schedules an update of the registration. {@code state} and {@code role} are Patroni's strings, such as "running"
     * and "primary".
     */
    void update(String state, String role, Duration ttl) {
        desiredState(state, role, ttl).ifPresent(this::schedule);
    }

    /** Returns how the node should be registered in the service catalog, or empty if nothing should change. */
    private Optional<DesiredState> desiredState(String state, String role, Duration ttl) {
        if (state.equals("stopped")) {
            return Optional.of(new DesiredState(Optional.empty()));
        }
        if (!TAGS.containsKey(role)) {
            if (!role.equals(unknownRole)) {
                LOG.warn("Could not register service: unknown role type {}", role);
                unknownRole = role;
            }
            return Optional.empty();
        }
        unknownRole = "";
        return state.equals("running")
                ? Optional.of(new DesiredState(Optional.of(service(role, ttl))))
                : Optional.empty();
    }

    private Service service(String role, Duration ttl) {
        HostAndPort conn = HostAndPort.of(URI.create(connUrl), 5432).orElseThrow();
        return new Service(
                id(),
                name,
                conn.host(),
                conn.port(),
                TAGS.get(role),
                URI.create(apiUrl).resolve("/" + role.replace('_', '-')),
                ttl.multipliedBy(5));
    }

    private String id() {
        return local.scope() + "/" + local.name();
    }

    private void schedule(DesiredState desired) {
        Optional<DesiredState> now = Optional.of(desired);
        boolean nothingToDo = now.equals(done) && pending.get().isEmpty();
        if (!nothingToDo && pending.getAndSet(now).isEmpty() && !thread.isShutdown()) {
            thread.execute(this::sendPending);
        }
    }

    private void sendPending() {
        // Clear the pending update first, so that one arriving during the DCS call schedules a new task.
        pending.getAndSet(Optional.empty())
                .filter(desired -> !Optional.of(desired).equals(done))
                .ifPresent(desired -> {
                    try {
                        send(desired);
                        done = Optional.of(desired);
                        lastLoggedError = "";
                    } catch (DcsException e) {
                        // The next HA cycle retries the update.
                        done = Optional.empty();
                        if (!lastLoggedError.equals(String.valueOf(e.getMessage()))) {
                            LOG.warn(
                                    "Could not update the registration of service {}; will retry: {}",
                                    name,
                                    e.getMessage());
                        }
                        lastLoggedError = String.valueOf(e.getMessage());
                    }
                });
    }

    private void send(DesiredState desired) throws DcsException {
        ServiceRegistry catalog = registry.orElseThrow();
        if (desired.service().isPresent()) {
            LOG.info("Register service {}, params {}", name, desired.service().get());
            catalog.register(desired.service().get(), CALL_TIMEOUT);
        } else {
            LOG.info("Deregister service {}", id());
            catalog.deregister(id(), CALL_TIMEOUT);
        }
    }

    /** Waits up to two call timeouts for the last update to reach the DCS. Idempotent. */
    @Override
    public void close() {
        thread.shutdown();
        try {
            if (!thread.awaitTermination(2 * CALL_TIMEOUT.toMillis(), TimeUnit.MILLISECONDS)) {
                thread.shutdownNow();
            }
        } catch (InterruptedException e) {
            thread.shutdownNow();
            Thread.currentThread().interrupt();
        }
    }
}
