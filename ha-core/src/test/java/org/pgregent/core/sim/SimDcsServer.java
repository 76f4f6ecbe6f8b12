package org.pgregent.core.sim;

import java.time.Duration;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.function.Predicate;
import java.util.function.Supplier;
import org.pgregent.dcs.spi.DcsSnapshot;
import org.pgregent.dcs.spi.Expect;
import org.pgregent.dcs.spi.Lease;
import org.pgregent.dcs.spi.WriteResult;
import org.pgregent.dcs.testkit.MemoryDcsServer;

/**
 * The simulated DCS servers. Adds outages and DCS leader elections to {@link MemoryDcsServer}, which passes the same
 * contract tests as the real DCS plug-ins. During an election nothing is written and no lease expires; afterwards every
 * lease has its full ttl again.
 */
final class SimDcsServer {

    /**
     * A write that the DCS applied, as reported to the invariant checks.
     *
     * @param holder the node that held the leader key when the write was applied
     * @param holderWhenSent the node that held the leader key when the write was sent
     * @param guarded whether the write was conditional on the version that its sender had read
     */
    record AppliedWrite(
            String writer,
            String key,
            Optional<String> before,
            Optional<String> value,
            Optional<String> holder,
            Optional<String> holderWhenSent,
            long sentAt,
            boolean guarded) {}

    /** The sender of a write, the node that held the leader key when it was sent, and that time. */
    record Sender(String name, Optional<String> holderWhenSent, long sentAt) {}

    Sender sender(String name) {
        return new Sender(name, holder().map(Holder::node), scheduler.now());
    }

    /** The node that holds the leader key, and its lease. */
    record Holder(String node, String leaseId) {}

    private final Scheduler scheduler;
    private final MemoryDcsServer memory;
    private final String base;
    private final TreeMap<String, String> leaseOwner = new TreeMap<>();
    private final TreeMap<String, String> lastLease = new TreeMap<>();
    private final TreeSet<String> audited;
    private final TreeMap<String, Integer> listensFrom = new TreeMap<>();
    private java.util.function.Consumer<AppliedWrite> audit = write -> {};
    private long stalledNanos;
    private long electionUntil;
    private long electionBegan;
    private long outageUntil;
    private boolean refusing;
    /**
     * Enables a deliberate bug: a restarted agent's previous lease is revoked if its ttl differs from the requested
     * ttl.
     */
    boolean resumesOnlyTheSameTtl;

    /** Whether the last write of the leader key was not its deletion. Any read of the DCS can expire the key. */
    private boolean leaderKeyUnreleased;

    private long expiryAt = Long.MAX_VALUE;
    /**
     * The node that holds the leader key, cached because the invariant checks read it after every event. Null means
     * that the cached value is outdated and must be read from the DCS again.
     */
    private Optional<Holder> holder;

    SimDcsServer(Scheduler scheduler, String base, Duration slack) {
        this.scheduler = scheduler;
        this.base = base;
        this.memory = new MemoryDcsServer(this::dcsNanos, slack);
        this.audited = new TreeSet<>(Set.of(
                base + "/leader",
                base + "/status",
                base + "/history",
                base + "/config",
                base + "/initialize",
                base + "/sync",
                base + "/failsafe",
                base + "/failover",
                GenerationChanges.KEY));
    }

    void audit(java.util.function.Consumer<AppliedWrite> listener) {
        audit = listener;
    }

    private long dcsNanos() {
        long until = electionBegan > 0 ? electionBegan : scheduler.now();
        return until - stalledNanos;
    }

    /** Handles an incoming request. It is postponed during a DCS election and dropped during an outage. */
    void arrive(Runnable request) {
        if (isElecting()) {
            scheduler.at(electionUntil + 1, () -> arrive(request));
        } else if (!isOut()) {
            holder = null;
            request.run();
            holder = null;
            planExpiry();
        }
    }

    boolean isOut() {
        return outageUntil > scheduler.now();
    }

    /** Returns whether there is an outage in which connections are refused immediately instead of timing out. */
    boolean refuses() {
        return isOut() && refusing;
    }

    boolean isElecting() {
        return electionBegan > 0;
    }

    void beginOutage(long until, boolean refusingConnections) {
        outageUntil = until;
        refusing = refusingConnections;
    }

    void beginElection(long until) {
        if (isElecting()) {
            return;
        }
        electionBegan = scheduler.now();
        electionUntil = until;
        scheduler.at(until, this::endElection);
    }

    private void endElection() {
        if (isElecting()) {
            stalledNanos += scheduler.now() - electionBegan;
            electionBegan = 0;
            holder = null;
            memory.extendAllLeases();
            planExpiry();
        }
    }

    /** Deletes all keys and leases. */
    void wipe() {
        holder = null;
        memory.wipe();
        holder = null;
        planExpiry();
    }

    /** Returns an action that restores the keys as they are now, except for those that only an operator writes. */
    Runnable snapshot() {
        Predicate<String> restored = key -> !key.endsWith("/config") && !key.endsWith("/failover");
        Map<String, DcsSnapshot.Entry> entries =
                new TreeMap<>(memory.readAll(base).entries());
        return () -> {
            memory.readAll(base).entries().keySet().stream()
                    .filter(restored)
                    .forEach(key -> memory.delete(key, Expect.anything()));
            entries.forEach((key, entry) -> {
                Optional<Lease> lease = entry.leaseId().flatMap(memory::alive);
                if (restored.test(key) && lease.isPresent() == entry.leaseId().isPresent()) {
                    memory.put(key, entry.value(), Expect.anything(), lease);
                }
            });
            holder = null;
            planExpiry();
        };
    }

    void heal() {
        outageUntil = 0;
        electionUntil = scheduler.now();
        endElection();
    }

    private String leaderKey() {
        return base + "/leader";
    }

    /** Returns whether the last leader key disappeared because its lease expired, rather than being released. */
    boolean leaderLeaseExpired() {
        return leaderKeyUnreleased;
    }

    private void planExpiry() {
        long next = memory.nextExpiryNanos().map(n -> n + stalledNanos).orElse(Long.MAX_VALUE);
        if (next < expiryAt || expiryAt <= scheduler.now()) {
            expiryAt = next;
            if (next != Long.MAX_VALUE) {
                scheduler.at(next, this::expire);
            }
        }
    }

    private void expire() {
        if (!isElecting()) {
            memory.expire();
            holder = null;
            expiryAt = Long.MAX_VALUE;
            planExpiry();
        }
    }

    DcsSnapshot readAll(String prefix) {
        return memory.readAll(prefix);
    }

    WriteResult put(Sender writer, String key, byte[] value, Expect expect, Optional<Lease> lease) {
        return audited(writer, key, Optional.of(value), expect, () -> memory.put(key, value, expect, lease));
    }

    WriteResult delete(Sender writer, String key, Expect expect) {
        return audited(writer, key, Optional.empty(), expect, () -> memory.delete(key, expect));
    }

    private WriteResult audited(
            Sender writer, String key, Optional<byte[]> value, Expect expect, Supplier<WriteResult> write) {
        if (!audited.contains(key)) {
            return write.get();
        }
        Optional<String> before = text(key);
        Optional<String> holderBefore = holder().map(Holder::node);
        WriteResult result = write.get();
        if (result.written()) {
            audit.accept(new AppliedWrite(
                    writer.name(),
                    key.substring(base.length() + 1),
                    before,
                    value.map(v -> new String(v, java.nio.charset.StandardCharsets.UTF_8)),
                    holderBefore,
                    writer.holderWhenSent(),
                    writer.sentAt(),
                    !(expect instanceof Expect.Anything)));
            if (key.equals(leaderKey())) {
                leaderKeyUnreleased = value.isPresent();
            }
        }
        return result;
    }

    /** Returns the owner of the lease to which the leader key is attached, regardless of the name in the key. */
    Optional<Holder> holder() {
        if (holder == null) {
            holder = memory.get(base + "/leader")
                    .map(entry -> new Holder(
                            entry.leaseId().map(leaseOwner::get).orElse("nobody"),
                            entry.leaseId().orElse("")));
        }
        return holder;
    }

    /** Returns the value of a member key. The other nodes do not query a member that has no key. */
    Optional<String> member(String name) {
        return text(base + "/members/" + name);
    }

    /** Prints all keys, to help diagnose a failure. */
    void dump(java.util.function.Consumer<String> lines) {
        memory.readAll(base)
                .entries()
                .forEach((key, entry) -> lines.accept("key " + key + "=" + entry.text()
                        + entry.leaseId().map(id -> " with lease " + id).orElse("")));
    }

    Optional<String> text(String key) {
        return memory.get(key).map(DcsSnapshot.Entry::text);
    }

    /**
     * Grants a lease to the machine {@code owner}.
     *
     * <p>If {@code resumesLeases} is true, leases behave like ZooKeeper sessions: a machine's new connection receives
     * the machine's existing lease, even if it requests a different ttl, and the DCS ignores the older connections from
     * then on. A connection that has received a lease before and now requests a different ttl gets a new lease.
     *
     * @param hadLease whether this connection has already received a lease
     */
    Lease grant(String owner, int connection, Duration ttl, boolean resumesLeases, boolean hadLease) {
        Optional<Lease> old =
                resumesLeases ? Optional.ofNullable(lastLease.get(owner)).flatMap(memory::alive) : Optional.empty();
        if (old.isPresent() && connection >= listensFrom.getOrDefault(owner, 0)) {
            boolean sameTtl = old.get().ttl().equals(ttl);
            if (!sameTtl && !hadLease && resumesOnlyTheSameTtl) {
                memory.revoke(old.get());
            } else if ((sameTtl || !hadLease) && memory.renew(old.get())) {
                listensFrom.put(owner, connection);
                return old.get();
            }
        }
        Lease lease = memory.grant(ttl);
        leaseOwner.put(lease.id(), owner);
        lastLease.put(owner, lease.id());
        return lease;
    }

    boolean listensTo(String owner, int connection) {
        return connection >= listensFrom.getOrDefault(owner, 0);
    }

    boolean renew(Lease lease) {
        return memory.renew(lease);
    }

    void revoke(Lease lease) {
        memory.revoke(lease);
    }

    Runnable watch(Set<String> keys, Runnable listener) {
        return memory.watch(keys, listener);
    }

    void operatorRevokes(String leaseId) {
        holder = null;
        memory.revoke(new Lease(leaseId, Duration.ofSeconds(1), Duration.ZERO));
    }

    void operatorDeletesLeaderKey() {
        holder = null;
        memory.delete(base + "/leader", Expect.anything());
    }

    /** Writes a key unconditionally, as an operator would with the DCS's own client. */
    void operatorWrites(String key, String value) {
        holder = null;
        memory.put(key, value.getBytes(java.nio.charset.StandardCharsets.UTF_8), Expect.anything(), Optional.empty());
    }
}
