package org.pgregent.dcs.zookeeper.embedded;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.File;
import java.io.IOException;
import java.util.Map;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicLong;
import org.apache.zookeeper.ZooDefs;
import org.apache.zookeeper.server.Request;
import org.apache.zookeeper.server.persistence.FileTxnSnapLog;
import org.apache.zookeeper.txn.TxnHeader;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class LeaseAwareDatabaseTest {

    @Test
    void aLeaseLastsForItsTimeoutFromTheEndOfTheLog(@TempDir File directory) throws IOException {
        AtomicLong seconds = new AtomicLong();
        LeaseAwareDatabase database = new LeaseAwareDatabase(
                new FileTxnSnapLog(directory, directory), () -> TimeUnit.SECONDS.toNanos(seconds.get()));
        database.getSessionWithTimeOuts().putAll(Map.of(1L, 9000, 2L, 9000));
        database.append(write(1, ZooDefs.OpCode.multi, 10));
        seconds.set(1);
        database.append(write(2, ZooDefs.OpCode.setData, 11));
        seconds.set(4);
        assertThat(database.timeLeft(11)).isEqualTo(Map.of(1L, 6000));
        assertThat(database.timeLeft(12)).as("after a snapshot").isEmpty();
        seconds.set(6);
        assertThat(database.timeLeft(11)).as("after a long outage").isEmpty();
        database.close();
    }

    private static Request write(long session, int type, long zxid) {
        return new Request(session, 0, type, new TxnHeader(session, 0, zxid, 0, type), null, zxid);
    }
}
