package org.pgregent.launcher.run;

import static org.assertj.core.api.Assertions.assertThat;

import java.net.URI;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.pgregent.config.LogCapture;
import org.pgregent.core.agent.LocalNode;
import org.pgregent.core.model.NodeName;
import org.pgregent.core.model.Tags;
import org.pgregent.dcs.spi.DcsException;
import org.pgregent.dcs.spi.DcsUnavailableException;
import org.pgregent.dcs.spi.Service;
import org.pgregent.dcs.spi.ServiceRegistry;

@Timeout(60)
class ServiceRegistrationTest {

    private static final Duration TTL = Duration.ofSeconds(30);

    /** A service registry that records all calls. Tests can make it fail or block. */
    private static final class Registry implements ServiceRegistry {
        private final LinkedBlockingQueue<Object> calls = new LinkedBlockingQueue<>();
        private final AtomicInteger failures = new AtomicInteger();
        private volatile CountDownLatch gate = new CountDownLatch(0);

        @Override
        public void register(Service service, Duration timeout) throws DcsException {
            recordCall(service);
        }

        @Override
        public void deregister(String id, Duration timeout) throws DcsException {
            recordCall(id);
        }

        private void recordCall(Object what) throws DcsException {
            calls.add(what);
            try {
                gate.await();
            } catch (InterruptedException e) {
                Thread.currentThread().interrupt();
            }
            if (failures.getAndDecrement() > 0) {
                throw new DcsUnavailableException("the store is away");
            }
        }

        Object next() throws InterruptedException {
            Object next = calls.poll(30, TimeUnit.SECONDS);
            assertThat(next).as("a registry call within 30 s").isNotNull();
            return next;
        }
    }

    private final Registry registry = new Registry();
    private final ServiceRegistration registration = registration("batman");

    private ServiceRegistration registration(String scope) {
        return registration(scope, "10.0.0.1");
    }

    private ServiceRegistration registration(String scope, String host) {
        LocalNode local = new LocalNode(
                scope,
                new NodeName("n1"),
                "/service/" + scope,
                "postgres://" + host + ":5432/postgres",
                Optional.empty(),
                "https://" + host + ":8008/patroni",
                new Tags(Map.of()),
                Optional.empty(),
                Optional.empty(),
                TTL,
                Map.of());
        return new ServiceRegistration(local, Optional.of(registry));
    }

    @AfterEach
    void close() {
        registration.close();
    }

    private static Service expected(String check, String... tags) {
        return new Service(
                "batman/n1",
                "batman",
                "10.0.0.1",
                5432,
                List.of(tags),
                URI.create("https://10.0.0.1:8008/" + check),
                Duration.ofSeconds(150));
    }

    /**
     * Reports the given node state to the service registration, as another HA cycle would. Sleeps before and after, so
     * that the background thread can finish any call to the service registry.
     */
    private void settle(String state, String role) throws InterruptedException {
        TimeUnit.MILLISECONDS.sleep(100);
        registration.update(state, role, TTL);
        TimeUnit.MILLISECONDS.sleep(100);
    }

    @Test
    void registersARunningNodeWithItsRole() throws Exception {
        registration.update("running", "replica", TTL);
        assertThat(registry.next()).isEqualTo(expected("replica", "replica"));
        settle("running", "replica");
        assertThat(registry.calls).isEmpty();
        registration.update("running", "primary", TTL);
        assertThat(registry.next()).isEqualTo(expected("primary", "primary", "master"));
        settle("running", "primary");
        registration.update("running", "standby_leader", TTL);
        assertThat(registry.next()).isEqualTo(expected("standby-leader", "standby-leader"));
    }

    @Test
    void followsAnAddressThatWasChanged() throws Exception {
        registration.update("running", "replica", TTL);
        assertThat(((Service) registry.next()).host()).isEqualTo("10.0.0.1");
        registration.setConnUrl("postgres://10.0.0.9:5433/postgres");
        settle("running", "replica");
        Service service = (Service) registry.next();
        assertThat(service.host() + ":" + service.port()).isEqualTo("10.0.0.9:5433");
    }

    @Test
    void aHostMayHaveAnyName() throws Exception {
        try (ServiceRegistration named = registration("batman", "patroni_1")) {
            named.update("running", "replica", TTL);
            Service service = (Service) registry.next();
            assertThat(service.host()).isEqualTo("patroni_1");
            assertThat(service.check()).hasToString("https://patroni_1:8008/replica");
        }
    }

    @Test
    void deregistersAStoppedNode() throws Exception {
        registration.update("running", "replica", TTL);
        registry.next();
        settle("running", "replica");
        try (LogCapture logged = new LogCapture()) {
            registration.update("stopped", "replica", TTL);
            assertThat(registry.next()).isEqualTo("batman/n1");
            registration.update("running", "primary", TTL);
            registry.next();
            assertThat(logged.lines())
                    .as("log lines that monitoring tools match")
                    .anyMatch(line -> line.startsWith("Deregister service batman/n1"))
                    .anyMatch(line -> line.startsWith("Register service batman, "));
        }
    }

    @Test
    void ignoresTransitionalStates() throws Exception {
        for (String state : List.of("starting", "stopping", "crashed", "creating replica")) {
            registration.update(state, "replica", TTL);
        }
        registration.update("running", "demoted", TTL);
        registration.update("running", "uninitialized", TTL);
        registration.close();
        assertThat(registry.calls).isEmpty();
    }

    @Test
    void registersAgainWhenTheTtlChanges() throws Exception {
        registration.update("running", "replica", TTL);
        registry.next();
        settle("running", "replica");
        registration.update("running", "replica", Duration.ofSeconds(20));
        assertThat(((Service) registry.next()).forgottenAfter()).isEqualTo(Duration.ofSeconds(100));
    }

    @Test
    void retriesInTheNextCycle() throws Exception {
        registry.failures.set(1);
        registration.update("running", "replica", TTL);
        registry.next();
        settle("running", "replica");
        assertThat(registry.next()).isEqualTo(expected("replica", "replica"));
    }

    @Test
    void neverBlocksTheLoopAndSendsOnlyTheLatestState() throws Exception {
        registry.gate = new CountDownLatch(1);
        registration.update("running", "replica", TTL);
        registry.next();
        long start = System.nanoTime();
        for (int i = 0; i < 100; i++) {
            registration.update("running", i % 2 == 0 ? "replica" : "primary", TTL);
        }
        registration.update("stopped", "replica", TTL);
        assertThat(Duration.ofNanos(System.nanoTime() - start)).isLessThan(Duration.ofSeconds(10));
        registry.gate.countDown();
        assertThat(registry.next()).isEqualTo("batman/n1");
        registration.close();
        assertThat(registry.calls).isEmpty();
    }

    @Test
    void sendsTheLastChangeBeforeItCloses() {
        registration.update("stopped", "replica", TTL);
        registration.close();
        registration.close();
        assertThat(registry.calls).containsExactly("batman/n1");
    }

    @Test
    void namesServicesAsPatroniDoes() {
        assertThat(ServiceRegistration.serviceName("batman")).isEqualTo("batman");
        assertThat(ServiceRegistration.serviceName("My.Test_cluster 1")).isEqualTo("my-test-cluster-1");
        assertThat(ServiceRegistration.serviceName("a!b")).isEqualTo("au0033b");
        assertThat(ServiceRegistration.serviceName("ü")).isEqualTo("u0252");
        assertThat(ServiceRegistration.serviceName("x".repeat(300))).hasSize(230);
    }

    @Test
    void doesNothingWithoutARegistry() {
        try (ServiceRegistration none = new ServiceRegistration(
                new LocalNode(
                        "b",
                        new NodeName("n1"),
                        "/service/b",
                        "postgres://h:1/p",
                        Optional.empty(),
                        "http://h:2/patroni",
                        new Tags(Map.of()),
                        Optional.empty(),
                        Optional.empty(),
                        TTL,
                        Map.of()),
                Optional.empty())) {
            none.onCycle(null);
        }
        assertThat(registry.calls).isEmpty();
    }
}
