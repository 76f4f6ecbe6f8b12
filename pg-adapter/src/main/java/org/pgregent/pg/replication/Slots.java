package org.pgregent.pg.replication;

import java.sql.PreparedStatement;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.sql.Statement;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.SynchronousQueue;
import java.util.concurrent.ThreadPoolExecutor;
import java.util.concurrent.TimeUnit;
import org.pgregent.core.model.Lsn;
import org.pgregent.core.model.PostgresView.Logical;
import org.pgregent.core.model.SlotPlan;
import org.pgregent.core.port.PostgresException;
import org.pgregent.host.Deadline;
import org.pgregent.pg.process.PgVersions;
import org.pgregent.pg.sql.Connections;
import org.pgregent.pg.sql.LocalSql;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Creates, drops and advances the local replication slots. A failure on one slot does not affect the others. */
public final class Slots implements AutoCloseable {

    private static final Logger LOG = LoggerFactory.getLogger(Slots.class);
    private static final String OBJECT_IN_USE = "55006";

    /** The errors of a copied slot that cannot be used again: its WAL is missing, or PostgreSQL has invalidated it. */
    private static final Set<String> BROKEN_COPY = Set.of("58P01", "55000");

    private static final Duration LOGICAL_TIMEOUT = Duration.ofDays(1);

    private final LocalSql sql;

    /**
     * Works on logical slots, one plan at a time. A plan that arrives meanwhile is discarded: the next HA cycle repeats
     * it.
     */
    private final ThreadPoolExecutor worker = new ThreadPoolExecutor(
            0,
            1,
            1,
            TimeUnit.MINUTES,
            new SynchronousQueue<>(),
            task -> {
                Thread thread = new Thread(task, "logical-slots");
                thread.setDaemon(true);
                return thread;
            },
            new ThreadPoolExecutor.DiscardPolicy());

    /** The last problem of each logical slot, so that it is logged once. */
    private final Map<String, String> problems = new ConcurrentHashMap<>();

    public Slots(LocalSql sql) {
        this.sql = sql;
    }

    public void sync(SlotPlan plan, Deadline deadline) throws PostgresException, InterruptedException {
        List<String> create = plan.create().stream()
                .filter(name -> !plan.logical().containsKey(name))
                .toList();
        Map<String, Lsn> advance = new TreeMap<>(plan.advance());
        advance.keySet().removeAll(plan.logical().keySet());
        if (!plan.drop().isEmpty() || !create.isEmpty() || !advance.isEmpty()) {
            // Reuse an open connection. A standby changes slots in every HA cycle, and connecting each time would slow
            // its reaction to a switchover.
            sql.runBeforePromotion("changing replication slots", deadline, statement -> {
                plan.drop().forEach(name -> drop(statement, name));
                create.forEach(name -> create(statement, name));
                advance.forEach((name, target) -> advance(statement, name, target));
                return null;
            });
        }
        if (!plan.logical().isEmpty()) {
            worker.execute(() -> plan.logical()
                    .forEach((name, slot) -> changeLogical(
                            name, slot, Optional.ofNullable(plan.advance().get(name)))));
        }
    }

    /** Advances the slot if there is a target, and otherwise creates it. Both need a connection to its database. */
    private void changeLogical(String name, Logical slot, Optional<Lsn> target) {
        String what =
                "Unable to %s logical replication slot '%s'".formatted(target.isPresent() ? "advance" : "create", name);
        try {
            sql.runIn(slot.database(), what, Deadline.in(LOGICAL_TIMEOUT), statement -> {
                if (target.isPresent()) {
                    advanceLogical(statement, name, target.get());
                } else {
                    createLogical(statement, name, slot);
                }
                return null;
            });
            problems.remove(name);
        } catch (PostgresException e) {
            String problem = String.valueOf(e.getMessage());
            if (!problem.equals(problems.put(name, problem))) {
                LOG.warn("{}; retrying in every HA cycle", problem);
            }
        } catch (InterruptedException closed) {
            Thread.currentThread().interrupt();
        }
    }

    private static void createLogical(Statement statement, String name, Logical slot) throws SQLException {
        int major = statement.getConnection().getMetaData().getDatabaseMajorVersion();
        if (!PgVersions.LOGICAL_DECODING_ON_DEMAND.isIn(major)
                && !"logical".equals(LocalSql.text(statement, "SHOW wal_level"))) {
            throw new SQLException(("PostgreSQL %d needs wal_level=logical for that."
                            + " Run 'regentctl edit-config -p wal_level=logical', then restart all members")
                    .formatted(major));
        }
        String options = slot.failover() && PgVersions.FAILOVER_SLOTS.isIn(major) ? ", failover => true" : "";
        if (call(
                statement,
                "SELECT pg_create_logical_replication_slot(?, ?" + options + ") WHERE NOT pg_is_in_recovery()"
                        + " AND NOT EXISTS (SELECT FROM pg_replication_slots WHERE slot_name = ?)",
                name,
                slot.plugin(),
                name)) {
            LOG.info("Logical replication slot '{}' created", name);
        }
    }

    /** Advances a standby's copy. A broken one is dropped, so that the next HA cycles copy the slot again. */
    private static void advanceLogical(Statement statement, String name, Lsn target) throws SQLException {
        String ofStandby = " FROM pg_replication_slots WHERE slot_name = ? AND NOT active AND pg_is_in_recovery()";
        try {
            call(
                    statement,
                    "SELECT pg_replication_slot_advance(slot_name, ?::pg_lsn)" + ofStandby
                            + " AND confirmed_flush_lsn < ?::pg_lsn",
                    target.toString(),
                    name,
                    target.toString());
        } catch (SQLException e) {
            if (!BROKEN_COPY.contains(String.valueOf(e.getSQLState()))) {
                throw e;
            }
            LOG.warn(
                    "Dropping the copy of logical replication slot '{}', to copy it again: {}",
                    name,
                    Connections.oneLine(e));
            call(statement, "SELECT pg_drop_replication_slot(slot_name)" + ofStandby, name);
        }
    }

    @Override
    public void close() {
        worker.shutdownNow();
    }

    private static void create(Statement statement, String name) {
        attempt("create", name, () -> {
            if (call(
                    statement,
                    "SELECT pg_create_physical_replication_slot(?, true)"
                            + " WHERE NOT EXISTS (SELECT FROM pg_replication_slots WHERE slot_name = ?)",
                    name,
                    name)) {
                LOG.info("Replication slot '{}' created", name);
            }
        });
    }

    private static void drop(Statement statement, String name) {
        attempt("drop", name, () -> {
            if (call(
                    statement,
                    "SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots WHERE slot_name = ?",
                    name)) {
                LOG.info("Replication slot '{}' dropped", name);
            }
        });
    }

    /** Advances an inactive slot only if it is behind the target, because moving a slot backwards is an error. */
    private static void advance(Statement statement, String name, Lsn target) {
        attempt(
                "advance",
                name,
                () -> call(
                        statement,
                        "SELECT pg_replication_slot_advance(slot_name, ?::pg_lsn) FROM pg_replication_slots"
                                + " WHERE slot_name = ? AND NOT active AND restart_lsn < ?::pg_lsn",
                        target.toString(),
                        name,
                        target.toString()));
    }

    private interface Change {
        void make() throws SQLException;
    }

    private static void attempt(String verb, String name, Change change) {
        try {
            change.make();
        } catch (SQLException e) {
            if (OBJECT_IN_USE.equals(e.getSQLState())) {
                LOG.warn("Unable to {} replication slot '{}', slot is active", verb, name);
            } else {
                LOG.warn("Unable to {} replication slot '{}': {}", verb, name, Connections.oneLine(e));
            }
        }
    }

    private static boolean call(Statement statement, String text, String... arguments) throws SQLException {
        try (PreparedStatement prepared = statement.getConnection().prepareStatement(text)) {
            for (int i = 0; i < arguments.length; i++) {
                prepared.setString(i + 1, arguments[i]);
            }
            try (ResultSet rows = prepared.executeQuery()) {
                return rows.next();
            }
        }
    }
}
