package org.pgregent.pg.observe;

import java.nio.charset.StandardCharsets;
import java.sql.Connection;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.sql.Statement;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collections;
import java.util.List;
import java.util.Optional;
import org.pgregent.core.model.KeptCommits;
import org.pgregent.core.model.Lsn;
import org.pgregent.core.model.PostgresView.Control;
import org.pgregent.core.model.PostgresView.HistoryLine;
import org.pgregent.core.model.TaskView.Divergence;
import org.pgregent.core.model.Timeline;
import org.pgregent.core.model.Upstream;
import org.pgregent.core.port.PostgresException;
import org.pgregent.host.Deadline;
import org.pgregent.pg.process.ControlData;
import org.pgregent.pg.sql.Connections;
import org.pgregent.pg.sql.LocalSql;
import org.postgresql.PGConnection;
import org.postgresql.copy.CopyDual;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Checks whether this node's WAL has diverged from the leader's timeline history. */
public final class TimelineCheck {

    private static final Logger LOG = LoggerFactory.getLogger(TimelineCheck.class);
    private static final Duration QUERY_TIMEOUT = Duration.ofSeconds(10);
    private static final String UNDEFINED_FILE = "58P01";

    /** The size of the header of an XLogData message in the replication protocol. */
    private static final int XLOG_DATA_HEADER = 25;

    private final Connections connections;
    private final ControlData controlData;
    private final WalRecords records;

    public TimelineCheck(Connections connections, ControlData controlData, WalRecords records) {
        this.connections = connections;
        this.controlData = controlData;
        this.records = records;
    }

    /** A timeline and LSN. On a former primary, {@code record} is the start of the WAL record ending at that LSN. */
    record Position(Timeline timeline, Lsn lsn, Optional<Lsn> record) {}

    /**
     * @param open whether the server accepts connections; otherwise pg_control and the WAL are read
     * @param mayBeStandby whether the other server may stay in recovery, as it can for a standby cluster
     */
    public Divergence compare(boolean open, Upstream leader, boolean mayBeStandby, Deadline deadline)
            throws PostgresException, InterruptedException {
        Optional<Position> local = open ? Optional.of(ownPosition(deadline)) : onDisk(deadline);
        if (local.isEmpty()) {
            return Divergence.UNKNOWN;
        }
        Position mine = local.get();
        try (Connection connection = connections.replication(leader, deadline.atMost(QUERY_TIMEOUT));
                Statement statement = connection.createStatement()) {
            Connections.limit(connection, deadline.atMost(QUERY_TIMEOUT));
            return compare(mine, open, statement, leader, mayBeStandby, deadline);
        } catch (SQLException e) {
            throw Connections.failure("cannot compare timelines with " + leader.name(), e);
        }
    }

    /**
     * Returns whether this stopped node has commits that the leader lacks, and that must be preserved according to
     * {@code kept}. It searches the WAL after the point at which the two histories diverge.
     */
    public boolean hasCommitsBeyond(Upstream leader, KeptCommits kept, Deadline deadline)
            throws PostgresException, InterruptedException {
        ControlData.Listing control = controlData.listing(deadline, Duration.ZERO);
        Timeline timeline = control.control().latestTimeline();
        List<Instant> times = new ArrayList<>();
        for (Timelines.Range range :
                Timelines.beyondFork(timeline, records.history(timeline), historyOf(leader, deadline))) {
            Optional<Lsn> floor = kept.floors().stream()
                    .filter(each -> each.timeline().equals(range.timeline()))
                    .map(each -> Lsn.min(each.position(), range.to().orElse(each.position())))
                    .findFirst();
            if (kept.span().isEmpty() && floor.filter(range.from()::isBefore).isEmpty()) {
                continue;
            }
            WalRecords.Commits found = records.commits(range, floor.or(range::to), control, deadline);
            found.first().ifPresent(times::add);
            found.last().ifPresent(times::add);
            boolean hasCommitsBelowFloor = floor.isPresent() && found.any();
            boolean exceedsKeptSpan = kept.span().isPresent()
                    && !times.isEmpty()
                    && Duration.between(Collections.min(times), Collections.max(times))
                                    .compareTo(kept.span().orElseThrow())
                            > 0;
            if (found.unread() || hasCommitsBelowFloor || exceedsKeptSpan) {
                LOG.warn(
                        "{} lacks this node's WAL after {} on timeline {}, which {}",
                        leader.name(),
                        range.from(),
                        range.timeline(),
                        found.unread()
                                ? "cannot be read any more"
                                : times.isEmpty()
                                        ? "has a prepared transaction"
                                        : "has commits from " + Collections.min(times) + " to "
                                                + Collections.max(times));
                return true;
            }
        }
        return false;
    }

    /** Returns the other server's history, with a last line for the end of its current timeline. */
    private List<HistoryLine> historyOf(Upstream other, Deadline deadline) throws PostgresException {
        try (Connection connection = connections.replication(other, deadline.atMost(QUERY_TIMEOUT));
                Statement statement = connection.createStatement()) {
            Connections.limit(connection, deadline.atMost(QUERY_TIMEOUT));
            Identity identity = identify(statement);
            List<HistoryLine> lines = new ArrayList<>(
                    identity.timeline().number() == 1 ? List.of() : history(statement, identity.timeline()));
            lines.add(new HistoryLine(identity.timeline(), identity.flushed(), ""));
            return lines;
        } catch (SQLException e) {
            throw Connections.failure("cannot read the timeline history of " + other.name(), e);
        }
    }

    /**
     * Verifies that the other server is reachable and belongs to the same cluster, before the local data is deleted.
     *
     * @param recordedId the last known local system identifier; used only if pg_control is damaged
     */
    public void requireSameCluster(Upstream other, Optional<String> recordedId, Deadline deadline)
            throws PostgresException, InterruptedException {
        String remoteId = identify(other, deadline).systemId();
        if (!controlData.exists()) {
            return;
        }
        String own;
        try {
            own = controlData.read(deadline).systemId().value();
        } catch (PostgresException e) {
            own = recordedId.orElseThrow(() -> e);
            LOG.warn("Cannot read pg_control; using the last known system identifier {}: {}", own, e.getMessage());
        }
        if (!own.equals(remoteId)) {
            throw new PostgresException(
                    "the data directory was not deleted: it has the system identifier " + own + ", and " + other.name()
                            + " has " + remoteId + ". If the local data is not needed, delete it manually");
        }
    }

    /** The result of IDENTIFY_SYSTEM, and the server's role. */
    public record Identity(String systemId, Timeline timeline, Lsn flushed, boolean inRecovery) {}

    private static Identity identify(Statement statement) throws SQLException {
        // Detect recovery by transaction_read_only, because a replication connection accepts SHOW but not SELECT.
        boolean inRecovery = "on".equals(LocalSql.text(statement, "SHOW transaction_read_only"));
        try (ResultSet row = statement.executeQuery("IDENTIFY_SYSTEM")) {
            row.next();
            return new Identity(
                    row.getString("systemid"),
                    new Timeline(row.getLong("timeline")),
                    Lsn.parse(row.getString("xlogpos")),
                    inRecovery);
        }
    }

    public Identity identify(Upstream other, Deadline deadline) throws PostgresException {
        try (Connection connection = connections.replication(other, deadline.atMost(QUERY_TIMEOUT));
                Statement statement = connection.createStatement()) {
            Connections.limit(connection, deadline.atMost(QUERY_TIMEOUT));
            return identify(statement);
        } catch (SQLException e) {
            throw Connections.failure(
                    "cannot open a replication connection to " + other.name() + " at " + other.host() + ":"
                            + other.port(),
                    e);
        }
    }

    private Divergence compare(
            Position mine, boolean open, Statement statement, Upstream leader, boolean mayBeStandby, Deadline deadline)
            throws SQLException, PostgresException, InterruptedException {
        Identity other = identify(statement);
        if (other.inRecovery() && !mayBeStandby) {
            LOG.info("Cannot compare timelines with the leader {} yet: it is still in recovery", leader.name());
            return Divergence.UNKNOWN;
        }
        String systemId = other.systemId();
        Timeline timeline = other.timeline();
        String own = controlData.read(deadline).systemId().value();
        if (!own.equals(systemId)) {
            throw new PostgresException(leader.name() + " has the system identifier " + systemId + ", this node " + own
                    + ": they do not belong to one cluster");
        }
        if (other.inRecovery() && !mine.timeline().isBefore(timeline)) {
            // A standby that is not on a later timeline may just lag. In a planned move, it still needs this node's
            // WAL.
            LOG.info("Not comparing timelines with {}: it is a standby and not on a later timeline", leader.name());
            return Divergence.NONE;
        }
        List<HistoryLine> history = timeline.number() == 1 ? List.of() : history(statement, timeline);
        Divergence found = divergence(open ? withoutPartialRecord(mine, history, deadline) : mine, timeline, history);
        // A standby can be ahead of its primary on the same timeline only if the primary was reset to an earlier state.
        // That counts as divergence.
        boolean ahead = mine.timeline().equals(timeline) && mine.lsn().isAfter(other.flushed());
        if (found == Divergence.NONE
                && (ahead
                        || (mine.record().isPresent()
                                && hasOwnWal(mine, other.flushed(), history, statement, deadline)))) {
            found = Divergence.DIVERGED;
        }
        LOG.info(
                "This node is at LSN {} on timeline {}, and the leader {} is on timeline {}; divergence: {}",
                mine.lsn(),
                mine.timeline(),
                leader.name(),
                timeline,
                found);
        return found;
    }

    /**
     * A running standby reports the WAL that it has received. If the primary failed under load, that often ends with a
     * part of a record. The leader's timeline then begins at the start of that record, and the standby can follow it.
     */
    private Position withoutPartialRecord(Position mine, List<HistoryLine> history, Deadline deadline)
            throws PostgresException, InterruptedException {
        Optional<Lsn> passed = Timelines.switchPoint(history, mine.timeline()).filter(mine.lsn()::isAfter);
        ControlData.Listing control = controlData.listing(deadline, Duration.ZERO);
        boolean partial = passed.isPresent()
                && records.hasSegment(mine.timeline(), passed.get(), control)
                && !records.continuesAfter(mine.timeline(), passed.get(), control, deadline);
        return partial ? new Position(mine.timeline(), passed.get(), Optional.empty()) : mine;
    }

    static Divergence divergence(Position mine, Timeline leader, List<HistoryLine> leaderHistory) {
        if (leader.equals(mine.timeline())) {
            return Divergence.NONE;
        }
        if (leader.isBefore(mine.timeline())) {
            return Divergence.DIVERGED;
        }
        Optional<Lsn> switchPoint = Timelines.switchPoint(leaderHistory, mine.timeline());
        if (switchPoint.isEmpty()) {
            return Divergence.DIVERGED;
        }
        return mine.lsn().isAfter(switchPoint.get()) ? Divergence.DIVERGED : Divergence.NONE;
    }

    /**
     * Whether a former primary has WAL that the leader lacks, although its last checkpoint fits the leader's history.
     * That happens if it crashed after writing WAL beyond the switch point, or if both nodes were promoted to the same
     * timeline ID. A plain copy of the leader's data directory does not count as diverged.
     */
    private boolean hasOwnWal(
            Position mine, Lsn flushed, List<HistoryLine> history, Statement leader, Deadline deadline)
            throws SQLException, PostgresException, InterruptedException {
        ControlData.Listing control = controlData.listing(deadline, Duration.ZERO);
        // After a clean shutdown, the checkpoint is the last record.
        Optional<Lsn> switchPoint = control.control().state().equals("shut down")
                ? Optional.empty()
                : Timelines.switchPoint(history, mine.timeline());
        return mine.lsn().isAfter(flushed)
                || records.history(mine.timeline()).stream()
                        .anyMatch(line -> !Timelines.switchPoint(history, line.timeline())
                                .equals(Optional.of(line.switchPoint())))
                || (switchPoint.isPresent()
                        && records.continuesAfter(mine.timeline(), switchPoint.get(), control, deadline))
                || hasAnotherRecord(mine, leader, deadline);
    }

    /**
     * Whether the leader has a different WAL record at this node's position, which reveals two separate promotions to
     * the same timeline ID (their records have different timestamps). The connection is unusable afterwards.
     */
    private boolean hasAnotherRecord(Position mine, Statement leader, Deadline deadline)
            throws SQLException, PostgresException, InterruptedException {
        Lsn start = mine.record().orElseThrow();
        byte[] own = records.read(mine.timeline(), start, mine.lsn(), controlData.listing(deadline, Duration.ZERO));
        try {
            CopyDual stream = leader.getConnection()
                    .unwrap(PGConnection.class)
                    .getCopyAPI()
                    .copyDual("START_REPLICATION PHYSICAL " + start + " TIMELINE " + mine.timeline());
            byte[] message = stream.readFromCopy();
            while (message != null && message[0] != 'w') {
                deadline.require("reading the leader's WAL at " + start, PostgresException::new);
                message = stream.readFromCopy();
            }
            int end = XLOG_DATA_HEADER + own.length;
            return message == null
                    || message.length < end
                    || !Arrays.equals(own, 0, own.length, message, XLOG_DATA_HEADER, end);
        } catch (SQLException e) {
            if (!UNDEFINED_FILE.equals(e.getSQLState())) {
                throw e;
            }
            LOG.info("The leader has removed the WAL at {}, so only the timeline histories are compared", start);
            return false;
        }
    }

    private static List<HistoryLine> history(Statement statement, Timeline timeline) throws SQLException {
        try (ResultSet row = statement.executeQuery("TIMELINE_HISTORY " + timeline)) {
            row.next();
            return Timelines.parse(content(row));
        }
    }

    /** Reads the history file's content. The column is declared as bytea or text, depending on the version. */
    private static String content(ResultSet row) throws SQLException {
        String text = row.getString(2);
        return text.startsWith("\\x") ? new String(row.getBytes(2), StandardCharsets.UTF_8) : text;
    }

    /** Reads the local position with IDENTIFY_SYSTEM, which reports the replayed timeline. pg_control lags behind. */
    Position ownPosition(Deadline deadline) throws PostgresException {
        Deadline limit = deadline.atMost(QUERY_TIMEOUT);
        try (Connection connection = connections.localReplication(limit);
                Statement statement = connection.createStatement()) {
            Connections.limit(connection, limit);
            Identity own = identify(statement);
            return new Position(own.timeline(), own.flushed(), Optional.empty());
        } catch (SQLException e) {
            throw Connections.failure(
                    "cannot query the timeline of the local PostgreSQL (as user "
                            + connections.users().replication().username()
                            + ": pg_hba.conf must allow its replication connections)",
                    e);
        }
    }

    /**
     * Reads the position from pg_control and the WAL. A standby may have replayed further, since it records its
     * position only at the next restartpoint or shutdown.
     */
    private Optional<Position> onDisk(Deadline deadline) throws PostgresException, InterruptedException {
        ControlData.Listing listing = controlData.listing(deadline, Duration.ZERO);
        Control control = listing.control();
        Timeline timeline = control.latestTimeline();
        if (!control.wasPrimary()) {
            return control.minRecoveryEnd().map(end -> new Position(timeline, end, Optional.empty()));
        }
        if (timeline.equals(control.timeline())) {
            Lsn end = records.endOf(timeline, control.checkpoint(), listing);
            return Optional.of(new Position(timeline, end, Optional.of(control.checkpoint())));
        }
        // The server crashed before its first checkpoint after a promotion, so use the end-of-recovery record instead.
        // That record begins at the last switch point in the timeline history.
        Optional<Lsn> start =
                records.history(timeline).stream().map(HistoryLine::switchPoint).reduce((earlier, later) -> later);
        return control.minRecoveryEnd().map(end -> new Position(timeline, end, start));
    }
}
