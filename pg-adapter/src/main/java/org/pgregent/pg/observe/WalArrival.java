package org.pgregent.pg.observe;

import java.sql.ResultSet;
import java.time.Duration;
import java.util.Optional;
import org.pgregent.core.model.HostAndPort;
import org.pgregent.core.model.NodeName;
import org.pgregent.core.model.Upstream;
import org.pgregent.core.port.PostgresException;
import org.pgregent.host.Deadline;
import org.pgregent.pg.sql.LocalSql;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Watches the local WAL receiver for evidence that another server is writing. */
final class WalArrival {

    private static final Logger LOG = LoggerFactory.getLogger(WalArrival.class);
    private static final Duration POLL = Duration.ofMillis(100);
    private static final String RECEIVER =
            "SELECT sender_host, sender_port, flushed_lsn FROM pg_stat_wal_receiver WHERE status = 'streaming'";

    private WalArrival() {}

    /**
     * Returns whether new WAL arrives from the sender within half of the timeout. Returns false if the local server
     * cannot be queried.
     */
    static boolean isSeen(LocalSql sql, Upstream sender, Duration timeout) {
        Deadline deadline = Deadline.in(timeout);
        Deadline end = Deadline.in(timeout.dividedBy(2));
        try {
            Optional<String> first = position(sql, sender, deadline);
            while (first.isPresent() && !end.hasPassed()) {
                end.pause(POLL);
                Optional<String> next = position(sql, sender, deadline);
                if (!next.equals(first)) {
                    return next.isPresent();
                }
            }
        } catch (PostgresException e) {
            LOG.debug("Cannot tell whether WAL arrives from {}", sender.name(), e);
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
        return false;
    }

    /** Returns the server from which the local one streams, named after its host. */
    static Optional<Upstream> sender(LocalSql sql, String database, Duration timeout) {
        try {
            return sql.query("checking the WAL receiver", Deadline.in(timeout), statement -> {
                try (ResultSet row = statement.executeQuery(RECEIVER)) {
                    String host = row.next() ? row.getString("sender_host") : null;
                    if (host == null || !HostAndPort.isHost(host)) {
                        return Optional.empty();
                    }
                    return Optional.of(
                            new Upstream(NodeName.describing(host), host, row.getInt("sender_port"), database));
                }
            });
        } catch (PostgresException e) {
            LOG.debug("Cannot tell from where WAL arrives", e);
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
        return Optional.empty();
    }

    /** Returns the end of the received WAL, or empty unless the local server streams from this sender. */
    private static Optional<String> position(LocalSql sql, Upstream sender, Deadline deadline)
            throws PostgresException, InterruptedException {
        return sql.query("checking the WAL receiver", deadline, statement -> {
            try (ResultSet row = statement.executeQuery(RECEIVER)) {
                boolean fromSender = row.next()
                        && sender.host().equals(row.getString("sender_host"))
                        && sender.port().equals(row.getString("sender_port"));
                return fromSender ? Optional.ofNullable(row.getString("flushed_lsn")) : Optional.empty();
            }
        });
    }
}
