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

/** Synchronous replication in one simulated PostgreSQL: the names, which are in force later than SHOW says, and slow standbys. */
final class PgSync {

    private static final long MILLI = 1_000_000L;
    private static final int FOREIGN_PID = 0;

    private static final long WAL_SENDER_TIMEOUT = 60_000 * MILLI;

    /** The last answer of a standby. */
    private record Reply(long lsn, long at) {}

    private record Former(StandbyNames names, long until) {}

    private final SimNode node;
    private final SplittableRandom chance;
    private final List<Former> former = new ArrayList<>();
    private final TreeMap<String, Integer> pids = new TreeMap<>();
    private final TreeMap<String, Reply> replies = new TreeMap<>();
    private int lastPid;

    /** The drawn network faults reset this server's connections, as some firewalls do, instead of dropping their packets. */
    private final boolean seesResets;

    StandbyNames inFile = StandbyNames.NONE;
    private StandbyNames shown = StandbyNames.NONE;
    boolean clientsHeld;
    boolean freshCopy;

    /** Mutant: write_lsn stands in the place of flush_lsn. */
    boolean showsWritten;

    /** The name of a connection that is no member and confirms everything. */
    Optional<String> foreign = Optional.empty();

    /** When the agent last ended a foreign connection of each name. */
    final TreeMap<String, Long> foreignEndedAt = new TreeMap<>();

    /** Until then this standby writes the WAL that it gets, and flushes little of it. */
    long slowUntil;

    long replaysUntil;

    /** restore_command takes seconds to fail, so only an attempt to stream shows that replay has ended. */
    private final boolean restoresSlowly;

    private boolean triedToStream;

    /** Mutant: a standby without an upstream gets no primary_conninfo. */
    boolean omitsConninfo;

    PgSync(SimNode node) {
        this.node = node;
        this.chance = new SplittableRandom(node.cluster().setup().seed() * 59 + node.index());
        this.restoresSlowly = new SplittableRandom(node.cluster().setup().seed() * 71).nextBoolean();
        this.seesResets = chance.nextBoolean();
    }

    private long now() {
        return node.cluster().scheduler().now();
    }

    /** As the adapter writes postgresql.conf. */
    void write(PostgresSettings settings, boolean standby) {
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
        boolean replays = !primary && settings.synchronous().isPresent() && chance.nextBoolean();
        replaysUntil = replays ? now() + chance.nextLong(node.cluster().faults().isOn() ? 40_000 * MILLI : MILLI) : 0;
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
            former.add(new Former(shown, now() + chance.nextLong((chance.nextInt(6) == 0 ? 4000 : 200) * MILLI)));
            shown = inFile;
        }
    }

    /** Only the checkpointer knows of empty names, and only WAL senders know of others. */
    boolean usesOnly(StandbyNames names, boolean checkpointerToo) {
        former.removeIf(old -> old.until() <= now());
        return shown.equals(names)
                && former.stream().allMatch(old -> old.names().isEmpty() && !checkpointerToo);
    }

    /** Up to where commits are acknowledged by any names that a process still uses. */
    long acknowledged() {
        former.removeIf(old -> old.until() <= now());
        long most = acknowledged(shown);
        for (Former old : former) {
            most = Math.max(most, acknowledged(old.names()));
        }
        return most;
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

    /** How far this standby gets in one turn. */
    Branch.Point flushes(Branch.Point offered, boolean streamed) {
        if (node.cluster().promise().isActive()
                && node.cluster().faults().isOn()
                && chance.nextInt(streamed ? 100 : 3) == 0) {
            slowUntil = now() + chance.nextLong(10_000 * MILLI);
        }
        replaysUntil = 0;
        triedToStream = true;
        if (slowUntil <= now()) {
            return offered;
        }
        long more = chance.nextInt(3) == 0 ? node.cluster().setup().commitBytes() : 0;
        return offered.backTo(Math.min(offered.lsn(), node.postgres().wal.lsn() + more));
    }

    /** After a start, a standby tells less WAL than it has until it has replayed all. */
    boolean isReplaying() {
        return replaysUntil > now()
                && node.cluster().promise().isActive()
                && node.postgres().isReplica();
    }

    private boolean seemsToReplay() {
        PgServer pg = node.postgres();
        return isReplaying() || restoresSlowly && !triedToStream && pg.upstream.isEmpty() && pg.isReplica();
    }

    Lsn toldPosition() {
        Branch.Point end = node.postgres().wal;
        return new Lsn(isReplaying() ? end.branch().start() + 1 : end.lsn());
    }

    void connects(String standby) {
        pids.put(standby, ++lastPid);
    }

    /** A connection that is cut, or whose standby is frozen, is shown as streaming until it times out. Others are closed at once. */
    void noteReplies() {
        SimCluster cluster = node.cluster();
        replies.entrySet().removeIf(reply -> {
            SimNode standby = cluster.node(reply.getKey());
            return now() - reply.getValue().at() > WAL_SENDER_TIMEOUT
                    || seesResets && cluster.faults().isOn()
                    || cluster.replication().reaches(node, standby) && !standby.isFrozen();
        });
        node.postgres().connected.forEach((name, lsn) -> replies.put(name, new Reply(lsn, now())));
    }

    void end(List<Integer> senders) {
        foreign.ifPresent(name -> foreignEndedAt.put(name, now()));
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
        int waiting = answers && pg.acceptsWrites() && acknowledged() < pg.wal.lsn() ? 1 : 0;
        return new SyncState(
                pg.reportsPosition() ? shown : StandbyNames.NONE,
                senders,
                waiting,
                clientsHeld,
                freshCopy,
                seemsToReplay() || pg.rejectsAgent() && pg.isReplica());
    }
}
