package org.pgregent.pg.observe;

import java.nio.charset.StandardCharsets;
import java.sql.Connection;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.sql.Statement;
import java.time.Duration;
import java.util.Arrays;
import java.util.List;
import java.util.Optional;
import org.pgregent.core.model.Lsn;
import org.pgregent.core.model.PostgresView.Control;
import org.pgregent.core.model.PostgresView.HistoryLine;
import org.pgregent.core.model.TaskView.Divergence;
import org.pgregent.core.model.Timeline;
import org.pgregent.core.model.Upstream;
import org.pgregent.core.port.PostgresException;
import org.pgregent.pg.config.Connections;
import org.pgregent.pg.config.PgConfig.HostPort;
import org.pgregent.pg.process.ControlData;
import org.pgregent.pg.process.Deadline;
import org.postgresql.PGConnection;
import org.postgresql.copy.CopyDual;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Whether this node's WAL left the path of the leader's timeline. */
public final class TimelineCheck {

    private static final Logger LOG = LoggerFactory.getLogger(TimelineCheck.class);
    private static final Duration ONE_ANSWER = Duration.ofSeconds(10);
    private static final String UNDEFINED_FILE = "58P01";

    /** The bytes before the WAL in an XLogData message of the replication protocol. */
    private static final int XLOG_DATA_HEADER = 25;

    private final Connections connections;
    private final ControlData controlData;
    private final WalRecords records;

    public TimelineCheck(Connections connections, ControlData controlData, WalRecords records) {
        this.connections = connections;
        this.controlData = controlData;
        this.records = records;
    }

    /**
     * A position that this node's WAL has reached.
     *
     * @param record of a former primary: where a record begins that it wrote itself and that ends at {@code lsn}
     */
    record Position(Timeline timeline, Lsn lsn, Optional<Lsn> record) {}

    /** @param open whether the server accepts connections; otherwise pg_control and the WAL are read */
    public Divergence compare(boolean open, Upstream leader, Deadline deadline)
            throws PostgresException, InterruptedException {
        Optional<Position> local = open ? Optional.of(ownPosition(deadline)) : onDisk(deadline);
        if (local.isEmpty()) {
            return Divergence.UNKNOWN;
        }
        Position mine = local.get();
        Deadline limit = deadline.atMost(ONE_ANSWER);
        try (Connection connection = connections.replication(new HostPort(leader.host(), leader.port()), limit);
                Statement statement = connection.createStatement()) {
            Connections.limit(connection, limit);
            return compare(mine, statement, leader, deadline);
        } catch (SQLException e) {
            throw Connections.failure("cannot compare timelines with " + leader.name(), e);
        }
    }

    /**
     * Asked before this node's own data goes: that server must be there, and have the same cluster.
     *
     * @param noted the system identifier that the agent last saw here; it counts only if pg_control is damaged
     */
    public void requireAnswerOf(Upstream other, Optional<String> noted, Deadline deadline)
            throws PostgresException, InterruptedException {
        String there = systemIdOf(other, deadline);
        if (!controlData.exists()) {
            return;
        }
        String own;
        try {
            own = controlData.read(deadline).systemId().value();
        } catch (PostgresException e) {
            own = noted.orElseThrow(() -> e);
            LOG.warn("Assuming the last known system identifier {}, because {}", own, e.getMessage());
        }
        if (!own.equals(there)) {
            throw new PostgresException("the data folder stays as it is: it has the system identifier " + own + ", and "
                    + other.name() + " has " + there + ". If its data is not wanted, delete it by hand");
        }
    }

    private String systemIdOf(Upstream other, Deadline deadline) throws PostgresException {
        Deadline limit = deadline.atMost(ONE_ANSWER);
        try (Connection connection = connections.replication(new HostPort(other.host(), other.port()), limit);
                Statement statement = connection.createStatement()) {
            Connections.limit(connection, limit);
            try (ResultSet row = statement.executeQuery("IDENTIFY_SYSTEM")) {
                row.next();
                return row.getString("systemid");
            }
        } catch (SQLException e) {
            throw Connections.failure(
                    "cannot open a replication connection to " + other.name() + " at " + other.host() + ":"
                            + other.port(),
                    e);
        }
    }

    private Divergence compare(Position mine, Statement statement, Upstream leader, Deadline deadline)
            throws SQLException, PostgresException, InterruptedException {
        if (inRecovery(statement)) {
            LOG.info("cannot compare timelines: {} is in recovery itself", leader.name());
            return Divergence.UNKNOWN;
        }
        String systemId;
        Timeline timeline;
        Lsn flushed;
        try (ResultSet row = statement.executeQuery("IDENTIFY_SYSTEM")) {
            row.next();
            systemId = row.getString("systemid");
            timeline = new Timeline(row.getLong("timeline"));
            flushed = Lsn.parse(row.getString("xlogpos"));
        }
        String own = controlData.read(deadline).systemId().value();
        if (!own.equals(systemId)) {
            throw new PostgresException(leader.name() + " has the system identifier " + systemId + ", this node " + own
                    + ": they do not belong to one cluster");
        }
        List<HistoryLine> history = timeline.number() == 1 ? List.of() : history(statement, timeline);
        Divergence found = judge(mine, timeline, history);
        if (found == Divergence.NONE
                && mine.record().isPresent()
                && hasOwnWal(mine, flushed, history, statement, deadline)) {
            found = Divergence.DIVERGED;
        }
        LOG.info(
                "this node is at {} of timeline {}, {} at timeline {}: {}",
                mine.lsn(),
                mine.timeline(),
                leader.name(),
                timeline,
                found);
        return found;
    }

    /** The rule itself. */
    static Divergence judge(Position mine, Timeline leader, List<HistoryLine> leaderHistory) {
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
     * Whether a former primary has WAL that the leader lacks, although its last checkpoint fits into the leader's history. After a
     * crash, its WAL may go on beyond the switch point. Its timeline may also be another one with the same number. A copy of the
     * leader's own data directory passes all checks.
     */
    private boolean hasOwnWal(
            Position mine, Lsn flushed, List<HistoryLine> history, Statement leader, Deadline deadline)
            throws SQLException, PostgresException, InterruptedException {
        Optional<Lsn> switchPoint = Timelines.switchPoint(history, mine.timeline());
        return mine.lsn().isAfter(flushed)
                || records.history(mine.timeline()).stream()
                        .anyMatch(line -> !Timelines.switchPoint(history, line.timeline())
                                .equals(Optional.of(line.switchPoint())))
                || switchPoint.isPresent() && records.continuesAfter(mine.timeline(), switchPoint.get(), deadline)
                || hasAnotherRecord(mine, leader, deadline);
    }

    /** The record has a time stamp, in seconds at least, so two promotions differ in it. The connection takes no command afterwards. */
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
                deadline.require("reading the leader's WAL at " + start);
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
            LOG.info("the leader has removed the WAL at {}, so only the timeline histories are compared", start);
            return false;
        }
    }

    private static boolean inRecovery(Statement statement) throws SQLException {
        // A connection of the replication protocol takes no SELECT, but it takes SHOW; in recovery every transaction
        // only reads.
        try (ResultSet row = statement.executeQuery("SHOW transaction_read_only")) {
            row.next();
            return "on".equals(row.getString(1));
        }
    }

    private static List<HistoryLine> history(Statement statement, Timeline timeline) throws SQLException {
        try (ResultSet row = statement.executeQuery("TIMELINE_HISTORY " + timeline)) {
            row.next();
            return Timelines.parse(content(row));
        }
    }

    /** The column is called bytea in some versions and text in others, and holds the same in both. */
    private static String content(ResultSet row) throws SQLException {
        String text = row.getString(2);
        return text.startsWith("\\x") ? new String(row.getBytes(2), StandardCharsets.UTF_8) : text;
    }

    /** The replication protocol tells the timeline really replayed; pg_control would tell it late. */
    Position ownPosition(Deadline deadline) throws PostgresException {
        Deadline limit = deadline.atMost(ONE_ANSWER);
        try (Connection connection = connections.localReplication(limit);
                Statement statement = connection.createStatement()) {
            Connections.limit(connection, limit);
            try (ResultSet row = statement.executeQuery("IDENTIFY_SYSTEM")) {
                row.next();
                return new Position(
                        new Timeline(row.getLong("timeline")), Lsn.parse(row.getString("xlogpos")), Optional.empty());
            }
        } catch (SQLException e) {
            throw Connections.failure(
                    "cannot ask this node's own PostgreSQL for its timeline (as user "
                            + connections.users().replication().username()
                            + ": pg_hba.conf must let it in for replication)",
                    e);
        }
    }

    /** A standby may have replayed more than pg_control says; it writes the position down at the next restartpoint or shutdown. */
    private Optional<Position> onDisk(Deadline deadline) throws PostgresException, InterruptedException {
        ControlData.Listing listing = controlData.listing(deadline, Duration.ZERO);
        Control control = listing.control();
        Timeline timeline = control.latestTimeline();
        if (!control.wasPrimary()) {
            return control.minRecoveryEnd().map(end -> new Position(timeline, end, Optional.empty()));
        }
        if (timeline.equals(control.timeline())) {
            Lsn end = records.endOf(timeline, control.checkpoint(), listing, deadline);
            return Optional.of(new Position(timeline, end, Optional.of(control.checkpoint())));
        }
        // It crashed before the first checkpoint after its promotion. Its timeline begins with an end-of-recovery
        // record.
        Optional<Lsn> start =
                records.history(timeline).stream().map(HistoryLine::switchPoint).reduce((earlier, later) -> later);
        return control.minRecoveryEnd().map(end -> new Position(timeline, end, start));
    }
}
