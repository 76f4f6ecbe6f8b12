package org.pgregent.dcs.consul;

import static org.assertj.core.api.Assertions.assertThat;

import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicReference;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import org.pgregent.dcs.spi.Dcs;
import org.pgregent.dcs.spi.DcsDeadline;
import org.pgregent.dcs.spi.DcsException;
import org.pgregent.dcs.spi.DcsSnapshot;
import org.pgregent.dcs.spi.Expect;
import org.pgregent.dcs.spi.Lease;
import org.pgregent.dcs.spi.WriteResult;

/**
 * Measures when Consul sessions actually expire (see ADR 8), and checks that a Consul server without a quorum never
 * confirms a lease renewal.
 */
@Timeout(600)
class ConsulExpiryIT {

    private static final Duration CALL = Duration.ofSeconds(30);

    @TempDir
    static Path directory;

    private static ConsulServer consul;

    @BeforeAll
    static void start() throws Exception {
        consul = ConsulServer.start(directory, ConsulServer.Options.plain(3));
    }

    @AfterAll
    static void stop() {
        consul.close();
    }

    private static void eventually(String what, Callable<Boolean> condition) throws Exception {
        long deadline = System.nanoTime() + ConsulServer.WAIT_TIMEOUT.toNanos();
        while (true) {
            try {
                if (condition.call()) {
                    return;
                }
            } catch (DcsException notYet) {
                assertThat(notYet).isNotNull();
            }
            assertThat(System.nanoTime()).as("in time: %s", what).isLessThan(deadline);
            TimeUnit.MILLISECONDS.sleep(10);
        }
    }

    /**
     * Retries the call until it throws no DcsException. On a busy machine, the Consul servers may be electing a leader.
     */
    private static <T> T retryUntilAnswered(Callable<T> call) throws Exception {
        AtomicReference<T> answer = new AtomicReference<>();
        eventually("an answer", () -> {
            answer.set(call.call());
            return true;
        });
        return answer.get();
    }

    /**
     * @param sinceNanos the {@code System.nanoTime()} just before the last renewal was sent
     */
    private record HeldLease(Lease lease, long sinceNanos) {}

    /**
     * Grants a lease, attaches the key to it and renews it. Retries if the test machine stalled for so long that the
     * lease expired meanwhile. Fails the test if the lease expired sooner than {@code lease.safeTtl()}, its guaranteed
     * minimum lifetime.
     */
    private static HeldLease hold(Dcs dcs, String key, Duration ttl) throws Exception {
        AtomicReference<HeldLease> held = new AtomicReference<>();
        eventually("a lease with " + key, () -> {
            long granting = System.nanoTime();
            Lease lease = dcs.grant(ttl, CALL);
            byte[] value = "x".getBytes(StandardCharsets.UTF_8);
            WriteResult result = dcs.put(key, value, Expect.anything(), Optional.of(lease), CALL);
            held.set(new HeldLease(lease, System.nanoTime()));
            if (result.written() && dcs.renew(lease, CALL)) {
                return true;
            }
            assertThat(Duration.ofNanos(System.nanoTime() - granting))
                    .as("the lease of %s must not expire early", key)
                    .isGreaterThanOrEqualTo(lease.safeTtl());
            return false;
        });
        return held.get();
    }

    /**
     * Waits until the keys of all given leases have expired. Returns the lifetime of each key, measured from its start
     * time in {@code since} and divided by the Consul session TTL.
     */
    private static List<Double> awaitLifetimes(Map<String, Lease> leases, Map<String, Long> since, Dcs observer)
            throws Exception {
        List<Double> lifetimes = new ArrayList<>();
        Map<String, Lease> remaining = new HashMap<>(leases);
        String prefix = leases.keySet().iterator().next().replaceAll("/[^/]*$", "");
        eventually("all keys expire with their leases", () -> {
            DcsSnapshot now = observer.readAll(prefix, CALL);
            long at = System.nanoTime();
            remaining.entrySet().removeIf(key -> {
                if (now.get(key.getKey()).isPresent()) {
                    return false;
                }
                Duration lifetime = Duration.ofNanos(at - since.get(key.getKey()));
                assertThat(lifetime)
                        .as(key.getKey())
                        .isGreaterThanOrEqualTo(key.getValue().safeTtl());
                lifetimes.add(
                        (double) lifetime.toNanos() / key.getValue().slack().toNanos());
                return true;
            });
            return remaining.isEmpty();
        });
        lifetimes.sort(null);
        return lifetimes;
    }

    private static void report(String what, List<Double> lifetimes) {
        System.out.printf(
                "%s: %d sessions lived for %.3f to %.3f of their TTL%n",
                what, lifetimes.size(), lifetimes.get(0), lifetimes.get(lifetimes.size() - 1));
    }

    @Test
    void sessionsDoNotExpireBeforeTheirTtl() throws Exception {
        try (Dcs dcs = consul.connect(0, "n1", Duration.ofSeconds(2));
                Dcs observer = consul.connect(1, "n2", Duration.ofSeconds(2))) {
            Map<String, Lease> leases = new HashMap<>();
            Map<String, Long> since = new HashMap<>();
            for (int i = 0; i < 20; i++) {
                String key = "/expiry/k" + i;
                HeldLease held = hold(dcs, key, Duration.ofSeconds(i % 2 == 0 ? 5 : 8));
                since.put(key, held.sinceNanos());
                leases.put(key, held.lease());
            }
            report("without renewals", awaitLifetimes(leases, since, observer));
        }
    }

    @Test
    void aNewLeaderResetsSessionTimers() throws Exception {
        int leader = consul.leader();
        int other = (leader + 1) % 3;
        try (Dcs dcs = consul.connect(other, "n1", Duration.ofSeconds(4));
                Dcs observer = consul.connect((leader + 2) % 3, "n2", Duration.ofSeconds(4))) {
            Map<String, Lease> leases = new HashMap<>();
            Map<String, Long> since = new HashMap<>();
            for (int i = 0; i < 5; i++) {
                String key = "/election/k" + i;
                HeldLease held = hold(dcs, key, Duration.ofSeconds(4));
                since.put(key, held.sinceNanos());
                leases.put(key, held.lease());
            }
            consul.kill(leader);
            report("counted from before their leader was killed", awaitLifetimes(leases, since, observer));
        } finally {
            consul.start(leader);
            consul.awaitServing();
        }
    }

    @Test
    void aRestartOfAllServersResetsSessionTimers() throws Exception {
        // The TTL is long enough that no session expires before all servers are killed.
        Duration ttl = Duration.ofSeconds(14);
        try (Dcs dcs = consul.connect(0, "n1", ttl)) {
            Map<String, Lease> leases = new HashMap<>();
            Map<String, Long> since = new HashMap<>();
            for (int i = 0; i < 5; i++) {
                String key = "/restart/k" + i;
                leases.put(key, hold(dcs, key, ttl).lease());
            }
            consul.killAll();
            leases.keySet().forEach(key -> since.put(key, System.nanoTime()));
            consul.startAll();
            consul.awaitServing();
            report("counted from before the servers' restart", awaitLifetimes(leases, since, dcs));
        }
    }

    /**
     * When the client is asked to renew a lease whose last renewal was more than 1.5 session TTLs ago, it must destroy
     * the Consul session and report the lease as lost, even if Consul still has the session.
     */
    @Test
    void anOverdueSessionIsDestroyedInsteadOfRenewed() throws Exception {
        try (Dcs dcs = consul.connect(0, "n1", Duration.ofSeconds(8))) {
            Lease lease = hold(dcs, "/overdue/a", Duration.ofSeconds(8)).lease();
            TimeUnit.MILLISECONDS.sleep(lease.slack().toMillis() * 3 / 2 + 50);
            assertThat(retryUntilAnswered(() -> dcs.renew(lease, CALL))).isFalse();
            assertThat(retryUntilAnswered(() -> dcs.readAll("/overdue", CALL)).entries())
                    .isEmpty();
        }
    }

    /**
     * A Consul server that has lost leadership without noticing must not make the agent believe that an expired lease
     * was renewed. The test freezes the Consul leader until the other servers have elected a new one and expired the
     * session, sends renewals to the frozen server, and resumes it. For comparison, the test prints how many raw Consul
     * renewal requests that server confirmed.
     */
    @Test
    void aDeposedConsulLeaderConfirmsNoRenewal() throws Exception {
        int confirmedByConsul = 0;
        int rounds = 3;
        int each = 20;
        for (int round = 0; round < rounds; round++) {
            int leader = consul.leader();
            String key = "/slept/k" + round;
            try (Dcs dcs = consul.connect(leader, "n1", Duration.ofSeconds(2));
                    Dcs observer = consul.connect((leader + 1) % 3, "n2", Duration.ofSeconds(2));
                    ConsulHttp raw = new ConsulHttp(ConsulSettings.parse("consul", consul.section(leader)))) {
                Lease lease = hold(dcs, key, Duration.ofSeconds(4)).lease();
                List<CompletableFuture<ConsulHttp.RawResponse>> plain = new ArrayList<>();
                CompletableFuture<Boolean> renewed;
                consul.process(leader).freeze();
                try {
                    eventually(
                            "the key expires",
                            () -> observer.readAll("/slept", CALL).get(key).isEmpty());
                    for (int i = 0; i < each; i++) {
                        plain.add(inBackground(() -> raw.put(
                                "/v1/session/renew/" + lease.id(), "", DcsDeadline.in(ConsulServer.WAIT_TIMEOUT))));
                    }
                    renewed = inBackground(() -> dcs.renew(lease, ConsulServer.WAIT_TIMEOUT));
                    TimeUnit.MILLISECONDS.sleep(300);
                } finally {
                    consul.process(leader).thaw();
                }
                // The session has expired, so the renewal must not return true. It may return false or throw an
                // exception.
                assertThat(renewed.handle((yes, failure) -> failure == null && yes)
                                .get(90, TimeUnit.SECONDS))
                        .as("round %s", round)
                        .isFalse();
                for (CompletableFuture<ConsulHttp.RawResponse> one : plain) {
                    if (one.handle((answer, failure) -> failure == null && answer.status() == 200)
                            .get(90, TimeUnit.SECONDS)) {
                        confirmedByConsul++;
                    }
                }
            }
            consul.awaitServing();
        }
        System.out.printf(
                "of %d renewals of an expired session, Consul confirmed %d and our client none%n",
                rounds * each, confirmedByConsul);
    }

    private static <T> CompletableFuture<T> inBackground(Callable<T> call) {
        CompletableFuture<T> result = new CompletableFuture<>();
        Thread thread = new Thread(() -> {
            try {
                result.complete(call.call());
            } catch (Exception e) {
                result.completeExceptionally(e);
            }
        });
        thread.setDaemon(true);
        thread.start();
        return result;
    }
}
