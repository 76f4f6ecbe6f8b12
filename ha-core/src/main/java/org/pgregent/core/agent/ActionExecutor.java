package org.pgregent.core.agent;

import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.pgregent.core.cluster.ClusterLayout;
import org.pgregent.core.decide.Action;
import org.pgregent.core.model.ClusterView;
import org.pgregent.core.model.DynamicConfig;
import org.pgregent.core.model.FailoverRequest;
import org.pgregent.core.model.Floors;
import org.pgregent.core.model.Lsn;
import org.pgregent.core.model.MemberView;
import org.pgregent.core.model.NodeView;
import org.pgregent.core.model.Settings;
import org.pgregent.core.model.StatusView;
import org.pgregent.core.model.TaskKind;
import org.pgregent.core.model.Versioned;
import org.pgregent.core.port.Generations;
import org.pgregent.core.port.Peers;
import org.pgregent.core.port.PostgresException;
import org.pgregent.dcs.spi.Dcs;
import org.pgregent.dcs.spi.DcsException;
import org.pgregent.dcs.spi.DcsIndeterminateException;
import org.pgregent.dcs.spi.Expect;
import org.pgregent.dcs.spi.Lease;
import org.pgregent.dcs.spi.Version;
import org.pgregent.dcs.spi.WriteResult;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Executes the {@link Action} that an HA cycle has decided on. The only check made here is that the lease is still
 * valid before a leader writes to the DCS. The next cycle finds out whether the action took effect.
 */
final class ActionExecutor {

    private static final Logger LOG = LoggerFactory.getLogger(ActionExecutor.class);

    record Context(ClusterView cluster, NodeView node, Settings settings, DynamicConfig config, CycleBudget budget) {}

    record ExitStatus(int exitCode, String message) {}

    private final LocalNode local;
    private final Dcs dcs;
    private final ClusterLayout layout;
    private final GuardKeeper guard;
    private final LeaseKeeper lease;
    private final PeerKeeper peers;
    private final FailsafeKeeper failsafe;
    private final PostgresTasks postgresTasks;
    private final PendingRequests requests;
    private final Generations generations;
    private final GenerationWriter generation;
    private Optional<String> claim = Optional.empty();
    private Optional<ExitStatus> exitStatus = Optional.empty();

    ActionExecutor(
            LocalNode local,
            Dcs dcs,
            ClusterLayout layout,
            GuardKeeper guard,
            LeaseKeeper lease,
            PeerKeeper peers,
            FailsafeKeeper failsafe,
            PostgresTasks postgresTasks,
            PendingRequests requests,
            Generations generations) {
        this.generations = generations;
        this.local = local;
        this.dcs = dcs;
        this.layout = layout;
        this.guard = guard;
        this.lease = lease;
        this.peers = peers;
        this.failsafe = failsafe;
        this.postgresTasks = postgresTasks;
        this.requests = requests;
        this.generation = new GenerationWriter(dcs, layout);
    }

    Optional<String> claim() {
        return claim;
    }

    Optional<ExitStatus> exitStatus() {
        return exitStatus;
    }

    /** Executes the action. Returns false if it failed, in which case the caller waits before the next HA cycle. */
    boolean run(Action action, Context context) {

        try {
            return dispatch(action, context);
        } catch (DcsException e) {
            LOG.warn(
                    "Action {} failed and is retried if still needed: {}",
                    action.getClass().getSimpleName(),
                    e.getMessage());
            return false;
        } catch (PostgresException e) {
            LOG.warn(
                    "Action {} failed and is retried if still needed: {}",
                    action.getClass().getSimpleName(),
                    e.getMessage());
            return false;
        } catch (InterruptedException e) {
            // The HA loop thread is interrupted only at process shutdown, and the loop checks this flag.
            Thread.currentThread().interrupt();
            return false;
        }
    }

    private boolean dispatch(Action action, Context c) throws DcsException, PostgresException, InterruptedException {
        if (action instanceof Action.Wait) {
            return true;
        } else if (action instanceof Action.KeepLeadership keep) {
            return keepLeadership(keep, c);
        } else if (action instanceof Action.AcquireLeadership) {
            return acquire(Expect.absent(), c);
        } else if (action instanceof Action.TakeOverLeadership take) {
            // Send the guard the new lease's deadline, or it would kill PostgreSQL when the old lease expires.
            return acquire(Expect.at(new Version(take.seenVersion())), c) && (!guard.isArmed() || guard.arm());
        } else if (action instanceof Action.ReplaceLease) {
            return lease.replace(c.settings(), c.budget()::forRenewal);
        } else if (action instanceof Action.ReleaseLeadership release) {
            return release(release.optime(), c);
        } else if (action instanceof Action.ReleaseAtPosition handOver) {
            return recordPosition(handOver.optime(), handOver.seenStatusVersion(), c) && deleteLeader(c);
        } else if (action instanceof Action.RecordPosition record) {
            return recordPosition(record.optime(), record.seenStatusVersion(), c);
        } else if (action instanceof Action.RecordTimeline record) {
            StatusView next = status(c)
                    .orElse(new StatusView(Map.of()))
                    .with(record.floors(), c.cluster().systemId(), Optional.empty());
            return writeStatus(layout.renderStatus(record.next(), Optional.of(next)), record.seenStatusVersion(), c);
        } else if (action instanceof Action.WriteSync write) {
            return writeAsLeader(layout.sync(), layout.renderObject(write.sync().fields()), write.seenVersion(), c);
        } else if (action instanceof Action.DeleteSync delete) {
            return deleteAsLeader(layout.sync(), delete.seenVersion(), c);
        } else if (action instanceof Action.WriteDrain write) {
            return writeAsLeader(layout.drain(), layout.renderDrain(write.key()), write.seenVersion(), c);
        } else if (action instanceof Action.DeleteDrain delete) {
            return deleteAsLeader(layout.drain(), delete.seenVersion(), c);
        } else if (action instanceof Action.WriteGeneration write) {
            return generation.write(write.next(), c);
        } else if (action instanceof Action.ResetKeys reset) {
            return isLeaseStillValid() && generation.reset(reset, c);
        } else if (action instanceof Action.BeginStep begin) {
            generations.begin(begin.step(), begin.change(), c.cluster());
            return true;
        } else if (action instanceof Action.ClearFailover clear) {
            LOG.info("Cleaning up failover key");
            return writeFailover(FailoverRequest.NONE, clear.seenVersion(), c);
        } else if (action instanceof Action.RewriteFailover rewrite) {
            return writeFailover(rewrite.request(), rewrite.seenVersion(), c);
        } else if (action instanceof Action.ClaimInitialize claimed) {
            return claimInitialize(claimed.value(), c);
        } else if (action instanceof Action.RecordInitialize record) {
            return written(
                    "initialize",
                    dcs.put(
                            layout.initialize(),
                            layout.renderText(record.systemId().value()),
                            atOrAbsent(record.seenVersion()),
                            Optional.empty(),
                            c.budget().nextTimeout()));
        } else if (action instanceof Action.ForgetFormerCluster forget) {
            // Write this node's system identifier to /initialize at once. Otherwise a standby with the old data could
            // write its own, and be elected while there is no /sync key.
            return forgetFormerCluster(c) && claimInitialize(forget.systemId().value(), c);
        } else if (action instanceof Action.WithdrawInitialize withdraw) {
            return written(
                    "initialize",
                    dcs.delete(
                            layout.initialize(),
                            Expect.at(new Version(withdraw.seenVersion())),
                            c.budget().nextTimeout()));
        } else if (action instanceof Action.WriteConfig config) {
            return writeAsLeader(layout.config(), layout.renderObject(configToWrite(c)), config.seenVersion(), c);
        } else if (action instanceof Action.RestartGuard restart) {
            return guard.restart(restart.leads());
        } else if (action instanceof Action.ArmGuard) {
            return guard.arm();
        } else if (action instanceof Action.DisarmGuard) {
            return guard.disarm();
        } else if (action instanceof Action.ProbeMembers query) {
            return queryPeers(query, c);
        } else if (action instanceof Action.SendFailsafeRequests query) {
            failsafe.startRound(query, c.settings().memberTimeout());
            return true;
        } else if (action instanceof Action.WriteFailsafe write) {
            return writeAsLeader(layout.failsafe(), layout.renderFailsafe(write.map()), write.seenVersion(), c);
        } else if (action instanceof Action.DeleteFailsafe delete) {
            return deleteAsLeader(layout.failsafe(), delete.seenVersion(), c);
        } else if (action instanceof Action.CancelTask) {
            postgresTasks.cancel();
            return true;
        } else if (action instanceof Action.Respond answer) {
            requests.answer(answer.requestId(), new PendingRequests.Answer(answer.done(), answer.text()));
            return true;
        } else if (action instanceof Action.SyncSlots slots) {
            postgresTasks.syncSlots(
                    slots.plan(), failsafe.timeForPostgres(c.budget().nextTimeout()));
            return true;
        } else if (action instanceof Action.Exit end) {
            exitStatus = Optional.of(new ExitStatus(end.exitCode(), end.message()));
            return true;
        } else if (action instanceof Action.Task task) {
            if (task.kind().makesWritable() && !failsafe.responder().mayBecomePrimary()) {
                LOG.warn("Not making PostgreSQL writable: this node has accepted another primary in failsafe mode");
                return false;
            }
            if (task.kind() == TaskKind.CLONE || task.kind() == TaskKind.REINITIALIZE) {
                generations.beforeClone(c.cluster().generation());
            }
            postgresTasks.start(
                    task, c.settings(), c.settings().postgresIn(c.cluster(), c.node()), guard::acknowledged);
            if (task instanceof Action.Reinitialize reinit) {
                requests.answer(reinit.requestId(), new PendingRequests.Answer(true, "reinitialize started"));
            }
            return true;
        }
        throw new IllegalStateException("no handler for action " + action);
    }

    /** Whether the lease is still valid now. This process may have been suspended since it decided to write. */
    private boolean isLeaseStillValid() {
        boolean leaseValid = !lease.isExpired();
        if (!leaseValid) {
            LOG.warn("Skipping a DCS write that only the leader may make: the lease has expired or is about to expire");
        }
        return leaseValid;
    }

    private boolean keepLeadership(Action.KeepLeadership keep, Context c) throws DcsException {
        // A hardware watchdog with a fixed timeout accepts only a deadline that is almost one ttl away.
        boolean extendsDeadline = keep.armGuard() && !guard.hasLeaseDeadline();
        if (!lease.renewedInThisCycle()
                && (extendsDeadline || lease.isRenewalDue(c.settings()))
                && !lease.renew(c.settings(), c.budget()::forRenewal)) {
            LOG.warn(
                    "Could not renew the DCS lease; retrying: {}",
                    lease.view().error().orElse("it has expired"));
            if (keep.armGuard()
                    && (!guard.isArmed()
                            || guard.acknowledged().endsBefore(lease.view().writeRight()))) {
                // The guard has no deadline yet, or that of a former lease. Send it the one from the last renewal.
                guard.arm();
            }
            return false;
        }
        if (keep.armGuard() && !guard.hasLeaseDeadline() && !guard.arm()) {
            return false;
        }
        if (keep.status().isPresent() && isLeaseStillValid()) {
            Action.StatusUpdate status = keep.status().get();
            writeBestEffort(
                    "status",
                    () -> dcs.put(
                            layout.status(),
                            layout.renderStatus(status, c.cluster().status().map(Versioned::value)),
                            atOrAbsent(status.seenVersion().filter(v -> !v.isEmpty())),
                            Optional.empty(),
                            c.budget().nextTimeout()));
        }
        if (keep.history().isPresent() && isLeaseStillValid()) {
            writeBestEffort(
                    "history",
                    () -> dcs.put(
                            layout.history(),
                            layout.renderHistory(keep.history().get().entries()),
                            atOrAbsent(keep.history().get().seenVersion()),
                            Optional.empty(),
                            c.budget().nextTimeout()));
        }
        return true;
    }

    private interface Write {
        WriteResult run() throws DcsException;
    }

    private static void writeBestEffort(String key, Write write) {
        try {
            written(key, write.run());
        } catch (DcsException e) {
            LOG.info("Could not write the /{} key to the DCS; retrying later: {}", key, e.getMessage());
        }
    }

    private boolean acquire(Expect expect, Context c) throws DcsException {
        Optional<Lease> held = lease.lease();
        // The guard must kill PostgreSQL before this lease expires. If a previous agent process left it a later
        // deadline, correct that before acquiring the leader key.
        if (held.isEmpty() || (guard.acknowledged().outlives(lease.view().writeRight()) && !guard.arm())) {
            return false;
        }
        WriteResult result = dcs.put(
                layout.leader(),
                layout.renderText(local.name().value()),
                expect,
                held,
                c.budget().nextTimeout());
        if (result instanceof WriteResult.LeaseGone) {
            lease.markLost();
        }
        if (!result.written()) {
            LOG.info("Could not take out TTL lock: {}", result);
        }
        return result.written();
    }

    private boolean release(Optional<Lsn> optime, Context c) throws DcsException {
        if (optime.isPresent()) {
            try {
                recordPosition(optime.get(), c.cluster().status().map(Versioned::version), c);
            } catch (DcsException e) {
                LOG.info("Releasing the leader key although the /status key could not be written: {}", e.getMessage());
            }
        }
        return deleteLeader(c);
    }

    /** Writes the leader's final WAL position to /status, where the next leader compares its own WAL with it. */
    private boolean recordPosition(Lsn optime, Optional<String> seenVersion, Context c) throws DcsException {
        StatusView last = status(c).orElse(new StatusView(Map.of()));
        StatusView next = c.cluster().wasLedWithoutFloors() || c.cluster().isStandbyCluster()
                ? last
                : last.with(
                        c.cluster().floors().orElse(Floors.NONE), c.cluster().systemId(), Optional.of(optime));
        Action.StatusUpdate update = new Action.StatusUpdate(
                Optional.of(optime), Map.of(), List.of(), next.leaderFields(), Optional.empty());
        return writeStatus(layout.renderStatus(update, status(c)), seenVersion, c);
    }

    private boolean writeStatus(byte[] content, Optional<String> seenVersion, Context c) throws DcsException {
        return writeAsLeader(layout.status(), content, seenVersion.filter(v -> !v.isEmpty()), c);
    }

    /** Never returns an empty document: that counts as a missing key, which the leader would write in every cycle. */
    private static Map<String, Object> configToWrite(Context c) {
        return c.config().document().isEmpty()
                ? Map.of("ttl", c.settings().ttl().toSeconds())
                : c.config().document();
    }

    private boolean writeAsLeader(String key, byte[] content, Optional<String> seenVersion, Context c)
            throws DcsException {
        return isLeaseStillValid()
                && written(
                        key,
                        dcs.put(
                                key,
                                content,
                                atOrAbsent(seenVersion),
                                Optional.empty(),
                                c.budget().nextTimeout()));
    }

    private static Optional<StatusView> status(Context c) {
        return c.cluster().status().map(Versioned::value);
    }

    private boolean writeFailover(FailoverRequest request, String seenVersion, Context c) throws DcsException {
        return writeAsLeader(layout.failover(), layout.renderFailover(request), Optional.of(seenVersion), c);
    }

    private boolean deleteAsLeader(String key, String seenVersion, Context c) throws DcsException {
        return isLeaseStillValid()
                && written(
                        key,
                        dcs.delete(
                                key,
                                Expect.at(new Version(seenVersion)),
                                c.budget().nextTimeout()));
    }

    private boolean deleteLeader(Context c) throws DcsException {
        Optional<Lease> held = lease.lease();
        if (held.isEmpty()) {
            return false;
        }
        boolean released;
        try {
            released = written(
                    "leader",
                    dcs.delete(
                            layout.leader(),
                            Expect.heldBy(held.get()),
                            c.budget().nextTimeout()));
        } catch (DcsIndeterminateException e) {
            // The delete may still arrive. Never reuse this lease, or the delete could remove a later leader key.
            lease.abandon();
            throw e;
        }
        if (released) {
            LOG.info("Leader key released");
        }
        return released;
    }

    private boolean claimInitialize(String value, Context c) throws DcsException {
        WriteResult result = dcs.put(
                layout.initialize(),
                layout.renderText(value),
                Expect.absent(),
                Optional.empty(),
                c.budget().nextTimeout());
        if (result instanceof WriteResult.Written done) {
            claim = value.isEmpty() ? Optional.of(done.version().token()) : claim;
            return true;
        }
        LOG.info("failed to acquire initialize lock");
        return false;
    }

    private boolean forgetFormerCluster(Context c) throws DcsException {
        Map<String, Optional<String>> versions = Map.of(
                layout.history(), c.cluster().history().map(Versioned::version),
                layout.status(), c.cluster().status().map(Versioned::version),
                layout.sync(), c.cluster().sync().map(Versioned::version),
                layout.failsafe(), c.cluster().failsafe().map(Versioned::version));
        boolean done = true;
        for (Map.Entry<String, Optional<String>> key : versions.entrySet()) {
            Optional<String> version = key.getValue().filter(v -> !v.isEmpty());
            if (version.isPresent()) {
                LOG.warn(
                        "Deleting DCS key {}, because it belongs to a cluster with another system identifier",
                        key.getKey());
                Expect seen = Expect.at(new Version(version.get()));
                done &= written(
                        key.getKey(), dcs.delete(key.getKey(), seen, c.budget().nextTimeout()));
            }
        }
        return done;
    }

    private boolean queryPeers(Action.ProbeMembers query, Context c) {
        ClusterView cluster = c.cluster();
        peers.query(
                query.names().stream()
                        .flatMap(name -> cluster
                                .member(name)
                                .flatMap(MemberView::apiUrl)
                                .or(() -> Optional.ofNullable(
                                        cluster.evidence().members().get(name.value())))
                                .map(url -> new Peers.Peer(name, url, cluster.systemId()))
                                .stream())
                        .toList(),
                cluster,
                c.settings());
        return true;
    }

    static boolean written(String key, WriteResult result) {
        if (!result.written()) {
            LOG.info("DCS key {} was not updated, because it has changed since it was read: {}", key, result);
        }
        return result.written();
    }

    static Expect atOrAbsent(Optional<String> version) {
        return version.<Expect>map(v -> Expect.at(new Version(v))).orElse(Expect.absent());
    }
}
