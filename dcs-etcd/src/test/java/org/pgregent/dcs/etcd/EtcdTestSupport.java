package org.pgregent.dcs.etcd;

import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.Callable;
import java.util.concurrent.TimeUnit;
import org.pgregent.dcs.spi.Dcs;
import org.pgregent.dcs.spi.DcsConfig;
import org.pgregent.dcs.spi.DcsException;
import org.pgregent.dcs.spi.DcsRefusedException;
import org.pgregent.dcs.spi.Expect;
import org.pgregent.dcs.spi.WriteResult;
import org.pgregent.dcs.testkit.WaitTimedOut;

/** Helper methods for tests that connect to a real etcd server. */
final class EtcdTestSupport {

    /**
     * The call timeout and the TTL below are generous so that tests pass on a busy machine. No test waits for them to
     * elapse.
     */
    static final Duration CALL = Duration.ofSeconds(30);

    static final Duration TTL = Duration.ofSeconds(60);
    private static final Duration WAIT_TIMEOUT = Duration.ofSeconds(60);

    private EtcdTestSupport() {}

    static Dcs connect(Map<String, Object> section) throws DcsException {
        return new EtcdProvider().connect(new DcsConfig("etcd3", section, "n1", Path.of("/nowhere"), TTL));
    }

    static WriteResult put(Dcs dcs, String key, String value, Expect expect) throws DcsException {
        return dcs.put(key, value.getBytes(StandardCharsets.UTF_8), expect, Optional.empty(), CALL);
    }

    /** Polls the condition until it is true. A temporary DCS failure counts as false. */
    static void eventually(String what, Callable<Boolean> condition) throws Exception {
        long deadline = System.nanoTime() + WAIT_TIMEOUT.toNanos();
        DcsException last = null;
        while (System.nanoTime() < deadline) {
            try {
                if (condition.call()) {
                    return;
                }
            } catch (DcsRefusedException refused) {
                throw refused;
            } catch (DcsException notYet) {
                last = notYet;
            }
            TimeUnit.MILLISECONDS.sleep(20);
        }
        throw new WaitTimedOut("not within " + WAIT_TIMEOUT + ": " + what, last);
    }

    /**
     * Retries a read until it is rejected, and returns the exception. On a busy machine, the first attempts may time
     * out instead.
     */
    static DcsRefusedException awaitRefusal(Dcs dcs) throws Exception {
        long deadline = System.nanoTime() + WAIT_TIMEOUT.toNanos();
        while (System.nanoTime() < deadline) {
            try {
                dcs.readAll("/refused", CALL);
                throw new AssertionError("the read was not refused");
            } catch (DcsRefusedException refused) {
                return refused;
            } catch (DcsException notYet) {
                TimeUnit.MILLISECONDS.sleep(20);
            }
        }
        throw new AssertionError("not refused within " + WAIT_TIMEOUT);
    }
}
