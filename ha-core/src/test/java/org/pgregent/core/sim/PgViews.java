package org.pgregent.core.sim;

import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalInt;
import org.pgregent.core.model.Lsn;
import org.pgregent.core.model.PostgresView;
import org.pgregent.core.model.PostgresView.Control;
import org.pgregent.core.model.PostgresView.DataDir;
import org.pgregent.core.model.PostgresView.HistoryLine;
import org.pgregent.core.model.PostgresView.Logical;
import org.pgregent.core.model.PostgresView.Probe;
import org.pgregent.core.model.PostgresView.Process;
import org.pgregent.core.model.PostgresView.Replica;
import org.pgregent.core.model.PostgresView.Slot;
import org.pgregent.core.model.PostgresView.Wal;
import org.pgregent.core.model.Role;
import org.pgregent.core.model.SystemId;
import org.pgregent.core.model.Timeline;
import org.pgregent.core.model.WalEnd;
import org.pgregent.core.sim.PgServer.State;

/** Builds the {@link PostgresView} that the agent observes of a simulated PostgreSQL server. */
final class PgViews {

    private PgViews() {}

    static PostgresView of(SimNode node, Optional<String> configuration) {
        PgServer pg = node.postgres();
        boolean running = pg.state == State.RUNNING;
        boolean answers = running && !pg.isUnresponsive();
        Optional<Role> role = pg.reportsPosition() ? pg.role : Optional.empty();
        boolean seen = pg.isAlive() && !(pg.reportedStoppedTooEarly && pg.state == State.STOPPING);
        Process process = running ? Process.RUNNING : seen ? Process.STARTING : Process.STOPPED;
        return new PostgresView(
                pg.isUnreadable() ? DataDir.INACCESSIBLE : pg.dataDir,
                process,
                answers
                        ? Probe.ANSWERED
                        : pg.rejectsAgent()
                                ? Probe.REJECTED
                                : seen && pg.state == State.STOPPING ? Probe.SHUTTING_DOWN : Probe.NO_ANSWER,
                role,
                pg.standbySignal,
                seen ? Optional.of("postmaster-" + pg.postmaster) : Optional.empty(),
                (role.isPresent() ? wal(pg) : Wal.UNKNOWN).with(disk(node, answers)),
                control(node),
                role.equals(Optional.of(Role.PRIMARY)) ? Optional.empty() : pg.upstream,
                pg.streaming && pg.reportsPosition() ? Optional.of("streaming") : Optional.empty(),
                answers ? replicas(pg) : List.of(),
                answers ? slots(node) : List.of(),
                role.equals(Optional.of(Role.PRIMARY)) || (role.isPresent() && !pg.streaming) ? history(pg) : List.of(),
                Map.of(),
                configuration,
                answers ? Optional.of(SimClock.EPOCH.plusNanos(pg.startedAt)) : Optional.empty(),
                OptionalInt.of(150_008),
                pg.sync.view(answers),
                running && !answers ? Optional.of("PostgreSQL does not respond") : Optional.empty());
    }

    private static PostgresView.Disk disk(SimNode node, boolean answers) {
        PgServer pg = node.postgres();
        boolean read =
                (!pg.isAlive() && control(node).filter(Control::wasPrimary).isPresent())
                        || (answers && pg.sync.isReplaying());
        boolean primary = answers && !pg.standbySignal;
        return new PostgresView.Disk(
                read
                        ? Optional.of(new WalEnd(new Timeline(pg.wal.branch().timeline()), new Lsn(pg.wal.lsn())))
                        : Optional.empty(),
                primary && !pg.hasDeadDisk,
                primary && pg.hasDeadDisk);
    }

    private static Wal wal(PgServer pg) {
        Lsn lsn = pg.sync.reportedPosition();
        Timeline timeline = new Timeline(pg.wal.branch().timeline());
        if (pg.role.equals(Optional.of(Role.PRIMARY))) {
            return Wal.ofPrimary(lsn, timeline);
        }
        Wal wal = Wal.ofReplica(lsn, lsn, timeline)
                .withNewestTimeline(Optional.of(new Timeline(pg.timelineSeen)).filter(timeline::isBefore));
        return pg.replayPaused ? wal.withInsufficientSettings(Optional.of("max_connections = 200, here 100")) : wal;
    }

    private static Optional<Control> control(SimNode node) {
        PgServer pg = node.postgres();
        if (pg.dataDir != DataDir.PRESENT || pg.isUnreadable()) {
            return Optional.empty();
        }
        boolean standby = pg.control.endsWith("recovery") && !pg.control.equals("in crash recovery");
        Lsn end = new Lsn(pg.wal.lsn());
        // pg_control has the position where the checkpoint record begins, not where it ends.
        Lsn checkpoint = pg.control.equals("shut down") ? new Lsn(pg.wal.lsn() - PgServer.RECORD_BYTES) : end;
        Timeline timeline = new Timeline(pg.wal.branch().timeline());
        Timeline checkpointed = new Timeline(standby ? timeline.number() : pg.checkpointTimeline());
        return Optional.of(new Control(
                new SystemId(pg.systemId.orElseThrow()),
                pg.control,
                checkpoint,
                checkpointed,
                standby ? Optional.of(end) : Optional.empty(),
                standby || !pg.isCheckpointed() ? Optional.of(timeline) : Optional.empty(),
                node.cluster().setup().rewinds()));
    }

    private static List<Replica> replicas(PgServer pg) {
        List<Replica> rows = new ArrayList<>();
        pg.connected.forEach((name, lsn) ->
                rows.add(new Replica("replicator", name, name, "streaming", "async", 0, Optional.of(new Lsn(lsn)))));
        return rows;
    }

    private static List<Slot> slots(SimNode node) {
        PgServer pg = node.postgres();
        SimCluster cluster = node.cluster();
        List<Slot> rows = new ArrayList<>();
        pg.slots.forEach((name, restart) -> rows.add(new Slot(
                name,
                Optional.empty(),
                pg.connected.containsKey(name),
                Optional.of(new Lsn(restart)),
                false,
                false,
                false,
                Optional.empty(),
                pg.logicalSlot != 0 && pg.connected.containsKey(name)
                        ? cluster.consumer().feedbackOf(cluster.node(name))
                        : Optional.empty())));
        if (pg.logicalSlot != 0) {
            Optional<Lsn> position = Optional.of(new Lsn(pg.logicalSlot));
            Optional<Logical> logical = Optional.of(new Logical("app", "pgoutput", false, false));
            rows.add(new Slot(
                    SlotConsumer.SLOT,
                    logical,
                    false,
                    position,
                    true,
                    false,
                    false,
                    position,
                    Optional.of(pg.logicalSlot)));
        }
        return rows;
    }

    private static List<HistoryLine> history(PgServer pg) {
        List<HistoryLine> lines = new ArrayList<>();
        for (Branch b = pg.wal.branch(); b.parent() != null; b = b.parent()) {
            if (b.parent().timeline() != b.timeline()) {
                lines.add(
                        0,
                        new HistoryLine(
                                new Timeline(b.parent().timeline()),
                                new Lsn(b.start()),
                                "no recovery target specified"));
            }
        }
        return lines;
    }
}
