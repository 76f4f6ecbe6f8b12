package org.pgregent.core.sim;

import java.time.Duration;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.function.Supplier;
import org.pgregent.dcs.spi.DcsSnapshot;
import org.pgregent.dcs.spi.Expect;
import org.pgregent.dcs.spi.Lease;
import org.pgregent.dcs.spi.WriteResult;
import org.pgregent.dcs.testkit.MemoryStore;

/**
 * The store's servers: {@link MemoryStore}, which passes the same contract tests as the real stores, with outages and elections.
 * During an election nothing is written and no lease ends; after it every lease has its full ttl again.
 */
final class SimStore {

    /**
     * A write that the store applied, for the invariants.
     *
     * @param holder which node held the leader key when the write was applied
     * @param holderWhenSent which node held it when the write was sent
     * @param guarded the write was conditional on the version that its sender had read
     */
    record Landed(
            String writer,
            String key,
            Optional<String> before,
            Optional<String> value,
            Optional<String> holder,
            Optional<String> holderWhenSent,
            boolean guarded) {}

    /** The sender of a write, and the node that held the leader key at that moment. */
    record Sender(String name, Optional<String> holderWhenSent) {}

    Sender sender(String name) {
        return new Sender(name, holder().map(Holder::node));
    }

    /** The node that holds the leader key, and its lease. */
    record Holder(String node, String leaseId) {}

    private final Scheduler scheduler;
    private final MemoryStore memory;
    private final String base;
    private final TreeMap<String, String> leaseOwner = new TreeMap<>();
    private final TreeMap<String, String> lastLease = new TreeMap<>();
    private final TreeSet<String> audited;
    private final TreeMap<String, Integer> listensFrom = new TreeMap<>();
    private java.util.function.Consumer<Landed> audit = landed -> {};
    private long stalledNanos;
    private long electionUntil;
    private long electionBegan;
    private long outageUntil;
    private boolean refusing;
    /** Set by a mutant. */
    boolean resumesOnlyTheSameTtl;

    private boolean leaderRanOut;
    private long expiryAt = Long.MAX_VALUE;
    /** Cached until the store changes, because it is read after every event; null if it has to be read again. */
    private Optional<Holder> holder;

    SimStore(Scheduler scheduler, String base, Duration slack) {
        this.scheduler = scheduler;
        this.base = base;
        this.memory = new MemoryStore(this::storeNanos, slack);
        this.audited = new TreeSet<>(Set.of(
                base + "/leader",
                base + "/status",
                base + "/history",
                base + "/config",
                base + "/initialize",
                base + "/sync",
                base + "/failsafe",
                base + "/failover"));
    }

    void audit(java.util.function.Consumer<Landed> listener) {
        audit = listener;
    }

    private long storeNanos() {
        long until = electionBegan > 0 ? electionBegan : scheduler.now();
        return until - stalledNanos;
    }

    /** A request arrives. It is answered at once, or after an election, or never. */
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

    /** Whether connections are refused at once during an outage, instead of left without an answer. */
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

    /** The store loses all keys and leases. */
    void wipe() {
        holder = null;
        memory.wipe();
        holder = null;
        planExpiry();
    }

    void heal() {
        outageUntil = 0;
        electionUntil = scheduler.now();
        endElection();
    }

    private String leaderKey() {
        return base + "/leader";
    }

    /** The last leader key was not released: its lease ended. */
    boolean leaderRanOut() {
        return leaderRanOut;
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
            boolean led = text(leaderKey()).isPresent();
            memory.expire();
            leaderRanOut |= led && text(leaderKey()).isEmpty();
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
            audit.accept(new Landed(
                    writer.name(),
                    key.substring(base.length() + 1),
                    before,
                    value.map(v -> new String(v, java.nio.charset.StandardCharsets.UTF_8)),
                    holderBefore,
                    writer.holderWhenSent(),
                    !(expect instanceof Expect.Anything)));
            leaderRanOut &= !key.equals(leaderKey());
        }
        return result;
    }

    /** The owner of the lease on which the leader key hangs, whatever name the key contains. */
    Optional<Holder> holder() {
        if (holder == null) {
            holder = memory.get(base + "/leader")
                    .map(entry -> new Holder(
                            entry.leaseId().map(leaseOwner::get).orElse("nobody"),
                            entry.leaseId().orElse("")));
        }
        return holder;
    }

    /** A member's key. Without it the other nodes do not ask that member. */
    Optional<String> member(String name) {
        return text(base + "/members/" + name);
    }

    /** Prints all keys, to help with finding the cause of a failure. */
    void dump(java.util.function.Consumer<String> lines) {
        memory.readAll(base)
                .entries()
                .forEach((key, entry) -> lines.accept("has " + key + "=" + entry.text()
                        + entry.leaseId().map(id -> " on " + id).orElse("")));
    }

    Optional<String> text(String key) {
        return memory.get(key).map(DcsSnapshot.Entry::text);
    }

    /**
     * With {@code oneEach}, a machine has one lease at a time, like a ZooKeeper session. A new connection takes over the lease of
     * the former one, whatever its ttl, and from then on the store ignores the former connection. If a connection that already
     * has a lease asks for another ttl, it gets another lease.
     *
     * @param given this connection knows that it was given a lease
     */
    Lease grant(String owner, int connection, Duration ttl, boolean oneEach, boolean given) {
        Optional<Lease> old =
                oneEach ? Optional.ofNullable(lastLease.get(owner)).flatMap(memory::alive) : Optional.empty();
        if (old.isPresent() && connection >= listensFrom.getOrDefault(owner, 0)) {
            boolean sameTtl = old.get().ttl().equals(ttl);
            if (!sameTtl && !given && resumesOnlyTheSameTtl) {
                memory.revoke(old.get());
            } else if ((sameTtl || !given) && memory.renew(old.get())) {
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

    Runnable watch(Set<String> keys, Runnable hint) {
        return memory.watch(keys, hint);
    }

    void operatorDeletesLeaderKey() {
        holder = null;
        memory.delete(base + "/leader", Expect.anything());
    }

    /** An operator writes any value with a client of the store. */
    void operatorWrites(String key, String value) {
        holder = null;
        memory.put(key, value.getBytes(java.nio.charset.StandardCharsets.UTF_8), Expect.anything(), Optional.empty());
    }
}
