package org.pgregent.core.agent;

import java.time.Duration;
import java.util.Optional;
import java.util.function.BooleanSupplier;
import java.util.function.Supplier;
import org.pgregent.core.decide.Action;
import org.pgregent.core.model.ClusterView;
import org.pgregent.core.model.GuardView;
import org.pgregent.core.model.PostgresSettings;
import org.pgregent.core.model.PostgresView;
import org.pgregent.core.model.ReplicaMethod;
import org.pgregent.core.model.Settings;
import org.pgregent.core.model.SlotPlan;
import org.pgregent.core.port.Clock;
import org.pgregent.core.port.Postgres;
import org.pgregent.core.port.Postgres.StopMode;
import org.pgregent.core.port.PostgresException;
import org.pgregent.core.port.Scripts;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Turns the long actions into tasks on PostgreSQL. */
final class PostgresWork {

    private static final Logger LOG = LoggerFactory.getLogger(PostgresWork.class);

    /** Copying a large cluster takes hours; it is cancelled when it should not go on, not because it is long. */
    private static final Duration NO_HURRY = Duration.ofDays(7);

    private static final Duration STOP = Duration.ofMinutes(1);
    /** The checkpoint of a large server's shutdown takes minutes; ended at once it would need as long to recover. */
    private static final int STOPS_TO_RESTART = 10;

    private static final Duration RESTART_REPLICA = Duration.ofMinutes(10);
    private static final Duration PERMISSION_POLL = Duration.ofMillis(50);
    private static final Duration QUERY = Duration.ofSeconds(30);

    /** Short, because a standby that dies meanwhile holds up all commits until this task has ended. It is tried again. */
    private static final Duration NAMES_IN_FORCE = Duration.ofSeconds(2);

    private final Postgres postgres;
    private final Scripts scripts;
    private final TaskRunner runner;
    private final LeaseKeeper lease;
    private final Clock clock;
    private final LastMomentCheck check;
    private volatile boolean promotionAsked;

    PostgresWork(
            Postgres postgres,
            Scripts scripts,
            TaskRunner runner,
            LeaseKeeper lease,
            Clock clock,
            LastMomentCheck check) {
        this.postgres = postgres;
        this.scripts = scripts;
        this.runner = runner;
        this.lease = lease;
        this.clock = clock;
        this.check = check;
    }

    /** Asked to promote, now or by a former process, and not yet seen to have done so or to be stopped: that cannot be taken back. */
    boolean promotionPending(PostgresView seen) {
        if (seen.isStopped() || seen.isPrimary()) {
            promotionAsked = false;
        } else if (!promotionAsked) {
            promotionAsked = postgres.wasAskedToPromote();
        }
        return promotionAsked;
    }

    void cancel() {
        runner.cancel();
    }

    void syncSlots(SlotPlan plan, Duration timeout) throws PostgresException, InterruptedException {
        postgres.syncSlots(plan, timeout);
    }

    /** @param guard what the guard last acknowledged, asked again at the last moment */
    void start(Action.Task task, Settings settings, ClusterView cluster, Supplier<GuardView> guard) {
        runner.start(task.kind(), body(task, settings, settings.postgresIn(cluster), guard));
    }

    private interface Work {
        void run() throws PostgresException, InterruptedException;
    }

    private static TaskRunner.Body work(Work work) {
        return () -> {
            work.run();
            return Optional.empty();
        };
    }

    private TaskRunner.Body body(Action.Task task, Settings settings, PostgresSettings pg, Supplier<GuardView> guard) {
        Optional<Duration> stopTimeout = settings.sync().stopTimeout();
        if (task instanceof Action.StopPostgres stop) {
            return work(() -> {
                if (!stop.immediate()) {
                    // There is no time for before_stop if PostgreSQL must be down by the end of a lease.
                    scripts.beforeStop(pg, hurry(guard));
                }
                if (!stop.immediate() && stopTimeout.isPresent()) {
                    stopWithin(stopTimeout.get());
                } else {
                    postgres.stop(stop.immediate() ? StopMode.IMMEDIATE : StopMode.FAST, STOP);
                }
            });
        } else if (task instanceof Action.StartPrimary) {
            return work(() -> {
                checkLastMoment(guard);
                postgres.startPrimary(pg, startTimeout(settings));
            });
        } else if (task instanceof Action.RestartPrimary restart) {
            return work(() -> {
                stopToRestart(pg, stopTimeout, guard);
                restartPrimary(pg, restart.timeout().orElse(startTimeout(settings)), guard);
            });
        } else if (task instanceof Action.RestartReplica restart) {
            return work(() -> {
                stopToRestart(pg, Optional.empty(), guard);
                postgres.startReplica(pg, restart.upstream(), restart.timeout().orElse(RESTART_REPLICA));
            });
        } else if (task instanceof Action.PrePromote) {
            return work(() -> scripts.askToPromote(pg, startTimeout(settings)));
        } else if (task instanceof Action.Promote promote) {
            return work(() -> {
                checkLastMoment(guard);
                promote.lastKnownPosition()
                        .ifPresent(lsn -> LOG.info("last known position of the former leader: {}", lsn));
                promotionAsked = true;
                try {
                    postgres.promote(promote.next(), startTimeout(settings));
                } catch (PostgresException e) {
                    // A standby that was never signalled can go on running.
                    promotionAsked = postgres.wasAskedToPromote();
                    throw e;
                }
            });
        } else if (task instanceof Action.StartReplica start) {
            return work(() -> postgres.startReplica(pg, start.upstream(), settings.replicaStartTimeout()));
        } else if (task instanceof Action.Follow follow) {
            return work(() -> postgres.follow(pg, follow.upstream(), Duration.ofMinutes(1)));
        } else if (task instanceof Action.ApplyConfiguration) {
            return work(() -> postgres.applyConfiguration(pg, settings.retryTimeout()));
        } else if (task instanceof Action.CheckDivergence compare) {
            return () -> Optional.of(postgres.compareWith(pg, compare.leader(), QUERY));
        } else if (task instanceof Action.AskUpstream ask) {
            return work(() -> postgres.requireAnswerOf(pg, ask.upstream(), QUERY));
        } else if (task instanceof Action.Checkpoint) {
            return work(() -> postgres.checkpoint(Duration.ofMinutes(10)));
        }
        return task.kind().isOfSynchronousMode() ? work(syncWork(task, settings)) : dataWork(task, pg, guard);
    }

    private Work syncWork(Action.Task task, Settings settings) {
        if (task instanceof Action.SetStandbyNames set) {
            var names = new PostgresSettings.Synchronous(
                    set.names(), true, settings.sync().strict());
            return () -> postgres.applyConfiguration(settings.postgres().with(names), QUERY);
        } else if (task instanceof Action.AwaitStandbyNames await) {
            return () -> postgres.awaitStandbyNames(await.names(), await.wereEmpty(), NAMES_IN_FORCE);
        } else if (task instanceof Action.AdmitClients) {
            return () -> postgres.admitClients(QUERY);
        } else if (task instanceof Action.EndSenders end) {
            return () -> postgres.endSenders(end.pids(), QUERY);
        } else if (task instanceof Action.NoteCaughtUp) {
            return postgres::noteCaughtUp;
        }
        throw new IllegalStateException("no work for " + task);
    }

    private void stopWithin(Duration primaryStopTimeout) throws PostgresException, InterruptedException {
        try {
            postgres.stop(StopMode.FAST, primaryStopTimeout);
        } catch (PostgresException e) {
            LOG.warn("primary_stop_timeout: ending PostgreSQL at once, because {}", e.getMessage());
            postgres.stop(StopMode.IMMEDIATE, STOP);
        }
    }

    /** Tasks that make, copy, mend or move the data folder. */
    private TaskRunner.Body dataWork(Action.Task task, PostgresSettings pg, Supplier<GuardView> guard) {
        if (task instanceof Action.InitDb) {
            return work(() -> postgres.initialize(pg, NO_HURRY));
        } else if (task instanceof Action.Clone clone) {
            return work(() -> copy(clone, pg));
        } else if (task instanceof Action.Reinitialize copy) {
            return work(() -> {
                // A record of a member outlives its machine for a while, and this may be the last copy.
                postgres.requireAnswerOf(pg, copy.source(), QUERY);
                scripts.beforeStop(pg, hurry(guard));
                postgres.stop(StopMode.IMMEDIATE, STOP);
                // before_stop may have taken minutes, in which the source may have been lost.
                postgres.requireAnswerOf(pg, copy.source(), QUERY);
                ReplicaMethod first = ReplicaMethod.of(pg.dynamic()).get(0);
                if (first.keepsData() && !first.isBaseBackup()) {
                    postgres.leaveDataToCopy();
                } else {
                    postgres.removeData();
                }
                postgres.cloneFrom(pg, Optional.of(copy.source()), NO_HURRY);
            });
        } else if (task instanceof Action.Rewind rewind) {
            return work(() -> postgres.rewindFrom(pg, rewind.leader(), NO_HURRY));
        } else if (task instanceof Action.RecoverCrash) {
            return work(() -> postgres.recoverCrashIfNeeded(pg, NO_HURRY));
        } else if (task instanceof Action.SetAside) {
            return work(postgres::setAside);
        } else if (task instanceof Action.RemoveData remove) {
            return work(() -> {
                postgres.requireAnswerOf(pg, remove.survivor(), QUERY);
                postgres.removeDivergedData(QUERY);
            });
        }
        throw new IllegalStateException("no work for " + task);
    }

    /** Clients are cut in any case, so what does not end in order is ended at once, and recovers when it starts again. */
    private void stopToRestart(PostgresSettings settings, Optional<Duration> stopTimeout, Supplier<GuardView> guard)
            throws PostgresException, InterruptedException {
        scripts.beforeStop(settings, hurry(guard));
        try {
            if (stopTimeout.isPresent()) {
                stopWithin(stopTimeout.get());
            } else {
                stopInOrder();
            }
        } catch (PostgresException e) {
            LOG.warn("restart: ending PostgreSQL at once, for {}", e.getMessage());
            postgres.stop(StopMode.IMMEDIATE, STOP);
        }
        // The next postmaster may be there before this one is seen to be gone, and was not asked to promote.
        promotionAsked = false;
    }

    /** What hangs after the checkpoint, such as an archive that does not answer, has nothing to write any more. */
    private void stopInOrder() throws PostgresException, InterruptedException {
        for (int tries = 1; ; tries++) {
            try {
                postgres.stop(StopMode.FAST, STOP);
                return;
            } catch (PostgresException e) {
                boolean written = postgres.observe(QUERY)
                        .control()
                        .filter(PostgresView.Control::cleanlyShutDown)
                        .isPresent();
                if (written || tries >= STOPS_TO_RESTART) {
                    throw e;
                }
            }
        }
    }

    /**
     * The lease may just be about to be renewed, and in pause the guard learns of it only now that PostgreSQL is down: so that is
     * waited for, as long as PostgreSQL might have taken to come up.
     */
    private void restartPrimary(PostgresSettings settings, Duration timeout, Supplier<GuardView> guard)
            throws PostgresException, InterruptedException {

        long until = clock.monotonicNanos() + timeout.toNanos();
        while (objection(guard).isPresent() && clock.monotonicNanos() - until < 0) {
            runner.pause(PERMISSION_POLL);
        }
        checkLastMoment(guard);
        postgres.startPrimary(settings, timeout);
    }

    /**
     * There is no time for anything but the stop itself. The guard may be nearer than the lease's end: it gets no new deadline once
     * the leader key is gone.
     */
    private BooleanSupplier hurry(Supplier<GuardView> guard) {
        return () -> lease.isOver()
                || lease.view()
                        .times()
                        .map(times -> guard.get().isNear(times.stopMargin(), clock.monotonicNanos()))
                        .orElse(false);
    }

    private void copy(Action.Clone clone, PostgresSettings settings) throws PostgresException, InterruptedException {
        try {
            postgres.cloneFrom(settings, clone.source(), NO_HURRY);
            LOG.info("bootstrapped {}", clone.words());
        } catch (PostgresException e) {
            throw new PostgresException("failed to bootstrap " + clone.words() + ": " + e.getMessage(), e);
        }
    }

    private static Duration startTimeout(Settings settings) {
        Duration given = settings.primaryStartTimeout();
        return given.isZero() ? Duration.ofMinutes(1) : given;
    }

    private Optional<String> objection(Supplier<GuardView> guard) {
        return check.objection(lease.view().writeRight(), guard.get(), clock.monotonicNanos());
    }

    private void checkLastMoment(Supplier<GuardView> guard) throws PostgresException {
        Optional<String> objection = objection(guard);
        if (objection.isPresent()) {
            throw new PostgresException("not becoming writable: " + objection.get());
        }
    }
}
