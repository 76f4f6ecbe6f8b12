package org.pgregent.core.sim;

import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.Optional;
import java.util.Set;
import org.pgregent.core.agent.LocalNode;
import org.pgregent.core.agent.Ports;
import org.pgregent.core.model.NodeName;
import org.pgregent.core.model.PostgresSettings;
import org.pgregent.core.model.PostgresView;
import org.pgregent.core.model.PostgresView.DataDir;
import org.pgregent.core.model.SafeTimes;
import org.pgregent.core.model.Timeline;
import org.pgregent.core.model.Upstream;
import org.pgregent.core.port.Postgres.StopMode;
import org.pgregent.core.port.PostgresException;
import org.pgregent.dcs.spi.DcsException;
import org.pgregent.dcs.spi.DcsSnapshot;
import org.pgregent.dcs.spi.Expect;
import org.pgregent.dcs.spi.Lease;

/**
 * A minimal agent for testing the simulator. It must pass a run without faults. If {@code careful} is false, it ignores
 * lease expiry and the guard, and the simulator must detect that.
 */
final class ToyAgent implements SimAgent {

    private static final Duration SHORT = Duration.ofSeconds(3);
    private static final Duration LONG = Duration.ofSeconds(60);
    private final LocalNode local;
    private final Ports ports;
    private final boolean careful;
    private final String leaderKey;
    private Optional<Lease> lease = Optional.empty();
    private long renewedNanos;
    private String reason = "";

    ToyAgent(LocalNode local, Ports ports, boolean careful) {
        this.local = local;
        this.ports = ports;
        this.careful = careful;
        this.leaderKey = local.basePath() + "/leader";
        ports.dcs().watch(Set.of(leaderKey), ports.waker());
    }

    @Override
    public Duration step() {
        try {
            if (careful) {
                ports.guard().ensure(SHORT);
            }
            keepLease();
            act(ports.dcs().readAll(local.basePath(), SHORT), ports.postgres().observe(SHORT));
        } catch (DcsException unreachable) {
            reason = "the DCS is unreachable";
            stopIfOver();
        } catch (PostgresException | InterruptedException failed) {
            reason = failed.getMessage();
        }
        return Duration.ofSeconds(1);
    }

    private void keepLease() throws DcsException {
        long before = ports.clock().monotonicNanos();
        if (lease.isEmpty() || !ports.dcs().renew(lease.get(), SHORT)) {
            lease = Optional.of(ports.dcs().grant(Duration.ofSeconds(20), SHORT));
        }
        renewedNanos = before;
    }

    private void stopIfOver() {
        if (careful
                && lease.isPresent()
                && ports.clock().monotonicNanos() - renewedNanos
                        > lease.get().safeTtl().toNanos() - 5_000_000_000L) {
            try {
                ports.postgres().stop(StopMode.IMMEDIATE, SHORT);
            } catch (PostgresException | InterruptedException failed) {
                reason = failed.getMessage();
            }
        }
    }

    private void act(DcsSnapshot snapshot, PostgresView pg)
            throws DcsException, PostgresException, InterruptedException {
        Optional<String> leader = snapshot.get(leaderKey).map(DcsSnapshot.Entry::text);
        String me = local.name().value();
        if (pg.dataDir() != DataDir.PRESENT) {
            fill(snapshot, leader);
        } else if (leader.equals(Optional.of(me))) {
            lead(pg);
        } else if (leader.isEmpty() && pg.isReplica()) {
            reason = "acquires the leader key";
            ports.dcs().put(leaderKey, bytes(me), Expect.absent(), lease, SHORT);
        } else if (leader.isPresent() && pg.isStopped()) {
            ports.postgres().startReplica(PostgresSettings.NONE, Optional.of(at(leader.get())), LONG);
        } else if (pg.isPrimary()) {
            ports.postgres().stop(StopMode.FAST, LONG);
        } else if (leader.isPresent() && !pg.upstream().map(Upstream::host).equals(leader)) {
            ports.postgres().follow(PostgresSettings.NONE, Optional.of(at(leader.get())), LONG);
        } else {
            reason = "follows " + leader.orElse("nobody");
        }
    }

    private void fill(DcsSnapshot snapshot, Optional<String> leader)
            throws DcsException, PostgresException, InterruptedException {
        String key = local.basePath() + "/initialize";
        if (leader.isPresent()) {
            ports.postgres().cloneFrom(PostgresSettings.NONE, Optional.of(at(leader.get())), LONG);
        } else if (snapshot.get(key).isEmpty()
                && ports.dcs()
                        .put(key, bytes(""), Expect.absent(), Optional.empty(), SHORT)
                        .written()) {
            ports.postgres().initialize(PostgresSettings.NONE, LONG);
            ports.dcs().put(leaderKey, bytes(local.name().value()), Expect.absent(), lease, SHORT);
        }
    }

    private void lead(PostgresView pg) throws PostgresException, InterruptedException {
        reason = "leads";
        long deadline = renewedNanos + lease.orElseThrow().safeTtl().toNanos();
        if (careful
                && !ports.guard()
                        .arm(deadline, SafeTimes.of(lease.get().safeTtl()).killMargin(), SHORT)) {
            return;
        }
        if (pg.isReplica()) {
            ports.postgres().promote(new Timeline(1), LONG);
        } else if (pg.isStopped()) {
            ports.postgres().startPrimary(PostgresSettings.NONE, LONG);
        }
    }

    private static Upstream at(String name) {
        return new Upstream(new NodeName(name), name, 5432, "postgres");
    }

    private static byte[] bytes(String text) {
        return text.getBytes(StandardCharsets.UTF_8);
    }

    @Override
    public void requestShutdown() {}

    @Override
    public Optional<String> exitReason() {
        return Optional.empty();
    }

    @Override
    public String reason() {
        return reason;
    }
}
