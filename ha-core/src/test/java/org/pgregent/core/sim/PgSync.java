package org.pgregent.core.sim;

import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Optional;
import java.util.SplittableRandom;
import java.util.TreeMap;
import org.pgregent.core.model.Lsn;
import org.pgregent.core.model.NodeName;
import org.pgregent.core.model.PostgresSettings;
import org.pgregent.core.model.StandbyNames;
import org.pgregent.core.model.SyncState;
import org.pgregent.core.model.SyncState.Sender;

/**
 * Simulates synchronous replication in one PostgreSQL server, including slow standbys and changes of
 * {@code synchronous_standby_names} that take effect later than SHOW reports them.
 */
final class PgSync {

    private static final long MILLI = 1_000_000L;
    private static final int FOREIGN_PID = 0;

    private static final long WAL_SENDER_TIMEOUT = 60_000 * MILLI;

    /** The most recent status reply of a standby. */
    private record Reply(long lsn, long at) {}

    private record Former(StandbyNames names, long until) {}

    private final SimNode node;
    private final SplittableRandom random;
    private final List<Former> former = new ArrayList<>();
    private final TreeMap<String, Integer> pids = new TreeMap<>();
    private final TreeMap<String, Reply> replies = new TreeMap<>();
    private Branch.Point lastFullyAcknowledged;
    private int lastPid;

    /**
     * Whether random network faults reset this server's connections, as some firewalls do, instead of dropping packets.
     */
    private final boolean seesResets;

    StandbyNames inFile = StandbyNames.NONE;
    private StandbyNames shown = StandbyNames.NONE;
    boolean clientsHeld;
    boolean newClone;

    /** Enables a deliberate bug: pg_stat_replication reports write_lsn in place of flush_lsn. */
    boolean showsWritten;

    /**
     * The application_name of a replication connection that belongs to no member and confirms all WAL, such as
     * pg_receivewal.
     */
    Optional<String> foreign = Optional.empty();

    /** The time at which the agent last terminated a non-member's replication connection, by application_name. */
    final TreeMap<String, Long> foreignTerminatedAt = new TreeMap<>();

    /** The time until which this standby is slow: it writes the WAL that it receives but flushes little of it. */
    long slowUntil;

    long replaysUntil;

    /** The time until which the checkpointer loads no configuration, as during a slow archive_cleanup_command. */
    long checkpointerBusyUntil;

    /**
     * Whether restore_command takes seconds to fail. The agent then learns that this standby has replayed all local WAL
     * only when the standby tries to stream.
     */
    private final boolean restoresSlowly;

    private boolean triedToStream;

    /**
     * Enables a deliberate bug: a standby without an upstream gets no placeholder primary_conninfo. It then never tries
     * to stream, and so reports no receive position in a leader election.
     */
    boolean omitsConninfo;

    PgSync(SimNode node) {
        this.node = node;
        this.random = new SplittableRandom(node.cluster().setup().seed() * 59 + node.index());
        this.restoresSlowly = new SplittableRandom(node.cluster().setup().seed() * 71).nextBoolean();
        this.seesResets = random.nextBoolean();
    }

    private long now() {
        return node.cluster().scheduler().now();
    }

    /** Simulates how the real PostgreSQL adapter writes {@code synchronous_standby_names} to postgresql.conf. */
    void write(PostgresSettings settings, boolean standby) {
        node.postgres().feedback = settings.replication().feedback();
        triedToStream |= settings.votes(new NodeName(node.name())) && !omitsConninfo;
        inFile = settings.synchronous()
                .map(managed -> managed.after(inFile, standby))
                .orElse(StandbyNames.NONE);
    }

    void starts(PostgresSettings settings, boolean primary) {
        triedToStream = false;
        write(settings, !primary);
        shown = inFile;
        former.clear();
        replies.clear();
        foreign = Optional.empty();
        clientsHeld = primary && settings.isStrict();
        boolean replays = !primary && settings.synchronous().isPresent() && random.nextBoolean();
        replaysUntil = replays ? now() + random.nextLong(node.cluster().faults().isOn() ? 40_000 * MILLI : MILLI) : 0;
        if (replays) {
            node.cluster().scheduler().at(replaysUntil, () -> {
                if (replaysUntil != 0) {
                    node.cluster().liveness().disturbed();
                }
            });
        }
    }

    void reload() {
        if (!shown.equals(inFile)) {
            long until = now() + random.nextLong((random.nextInt(6) == 0 ? 4000 : 200) * MILLI);
            former.add(new Former(shown, shown.isEmpty() ? Math.max(until, checkpointerBusyUntil) : until));
            shown = inFile;
        }
    }

    /**
     * Returns whether {@code names} is the only value of {@code synchronous_standby_names} still in effect after a
     * reload. A previous empty value lasts until the checkpointer has reloaded, and is considered only if
     * {@code checkpointerToo} is set.
     */
    boolean usesOnly(StandbyNames names, boolean checkpointerToo) {
        former.removeIf(old -> old.until() <= now());
        return shown.equals(names)
                && former.stream().allMatch(old -> old.names().isEmpty() && !checkpointerToo);
    }

    /**
     * Returns the highest LSN up to which commits are acknowledged under any value of {@code synchronous_standby_names}
     * that a server process still uses.
     */
    long acknowledged() {
        former.removeIf(old -> old.until() <= now());
        long highest = acknowledged(shown);
        for (Former old : former) {
            highest = Math.max(highest, acknowledged(old.names()));
        }
        return highest;
    }

    /**
     * Returns whether a commit waits. One that has been acknowledged does not wait again if its standby disconnects.
     */
    boolean hasWaitingCommit() {
        PgServer pg = node.postgres();
        return pg.acceptsWrites() && acknowledged() < pg.wal.lsn() && !pg.wal.equals(lastFullyAcknowledged);
    }

    private long acknowledged(StandbyNames names) {
        PgServer pg = node.postgres();
        if (names.isEmpty()) {
            return pg.wal.lsn();
        }
        long[] flushed = new long[Math.max(names.count(), names.standbys().size())];
        int i = 0;
        for (String name : names.standbys()) {
            flushed[i++] = name.equals(foreign.orElse("")) ? pg.wal.lsn() : pg.connected.getOrDefault(name, 0L);
        }
        Arrays.sort(flushed);
        return flushed[flushed.length - names.count()];
    }

    /**
     * Returns the WAL position that this standby has flushed after one replication step: {@code offered}, the position
     * up to which WAL is available to it, or less while the standby is slow.
     */
    Branch.Point flushes(Branch.Point offered, boolean streamed) {
        if (node.cluster().syncGuarantee().isActive()
                && node.cluster().faults().isOn()
                && random.nextInt(streamed ? 100 : 3) == 0) {
            slowUntil = now() + random.nextLong(10_000 * MILLI);
        }
        replaysUntil = 0;
        triedToStream = true;
        if (slowUntil <= now()) {
            return offered;
        }
        long more = random.nextInt(3) == 0 ? node.cluster().setup().commitBytes() : 0;
        return offered.backTo(Math.min(offered.lsn(), node.postgres().wal.lsn() + more));
    }

    /**
     * Returns whether this standby is still replaying its local WAL after a start. Until it has finished, it reports
     * less WAL than it has.
     */
    boolean isReplaying() {
        return replaysUntil > now()
                && node.cluster().syncGuarantee().isActive()
                && node.postgres().isReplica();
    }

    private boolean seemsToReplay() {
        PgServer pg = node.postgres();
        return isReplaying() || (restoresSlowly && !triedToStream && pg.upstream.isEmpty() && pg.isReplica());
    }

    Lsn reportedPosition() {
        Branch.Point end = node.postgres().wal;
        PgServer pg = node.postgres();
        long received = pg.reportsDamagedWal && pg.isReplica() ? Math.max(end.lsn(), pg.damagedUpTo) : end.lsn();
        return new Lsn(isReplaying() ? end.branch().start() + 1 : received);
    }

    void connects(String standby) {
        pids.put(standby, ++lastPid);
    }

    /**
     * Updates the rows of pg_stat_replication. A connection that is cut, or whose standby is frozen, is shown as
     * streaming until {@code wal_sender_timeout}. Other lost connections disappear immediately.
     */
    void noteReplies() {
        SimCluster cluster = node.cluster();
        replies.entrySet().removeIf(reply -> {
            SimNode standby = cluster.node(reply.getKey());
            return now() - reply.getValue().at() > WAL_SENDER_TIMEOUT
                    || (seesResets && cluster.faults().isOn())
                    || (cluster.replication().reaches(node, standby) && !standby.isFrozen());
        });
        PgServer pg = node.postgres();
        pg.connected.forEach((name, lsn) -> replies.put(name, new Reply(lsn, now())));
        if (pg.acceptsWrites() && !hasWaitingCommit()) {
            lastFullyAcknowledged = pg.wal;
        }
    }

    void terminateSenders(List<Integer> senders) {
        foreign.ifPresent(name -> foreignTerminatedAt.put(name, now()));
        foreign = foreign.filter(name -> !senders.contains(FOREIGN_PID));
    }

    SyncState view(boolean answers) {
        PgServer pg = node.postgres();
        List<Sender> senders = new ArrayList<>();
        if (answers && node.cluster().setup().isSynchronous()) {
            Lsn end = new Lsn(pg.wal.lsn());
            replies.forEach((name, reply) -> senders.add(new Sender(
                    pids.computeIfAbsent(name, any -> ++lastPid),
                    name,
                    Optional.of(name),
                    showsWritten ? end : new Lsn(reply.lsn()),
                    new Lsn(reply.lsn()))));
            foreign.ifPresent(name -> senders.add(new Sender(FOREIGN_PID, name, Optional.empty(), end, end)));
        }
        int waiting = answers && hasWaitingCommit() ? 1 : 0;
        return new SyncState(
                pg.reportsPosition() ? shown : StandbyNames.NONE,
                senders,
                waiting,
                clientsHeld,
                newClone,
                seemsToReplay() || (pg.rejectsAgent() && pg.isReplica()),
                false);
    }
}
