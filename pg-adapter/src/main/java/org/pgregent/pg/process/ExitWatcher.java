package org.pgregent.pg.process;

import java.io.UncheckedIOException;
import java.util.HashSet;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.TimeUnit;
import org.pgregent.host.ProcFs;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Detects the exit of the postmaster. If this agent has started it, the watcher sleeps until it exits. Otherwise it
 * polls every 100 ms. {@code ProcessHandle.onExit} would poll at intervals of up to 5 s, and needs the common pool.
 */
final class ExitWatcher implements AutoCloseable {

    private static final Logger LOG = LoggerFactory.getLogger(ExitWatcher.class);
    private static final long POLL_MILLIS = 100;
    private static final long ORPHAN_POLL_MILLIS = 20;

    /** The wait for a child ends as soon as it exits. This limit only lets the thread notice {@link #close}. */
    private static final long CHILD_WAIT_SECONDS = 2;

    private final ServerProcesses processes;
    private final Thread thread;
    private ProcFs.Stat watched;
    private Optional<Process> child = Optional.empty();
    private Runnable hint = () -> {};
    private boolean closed;

    ExitWatcher(ServerProcesses processes) {
        this.processes = processes;
        this.thread = new Thread(this::run, "postmaster-watch");
        thread.setDaemon(true);
        thread.start();
    }

    synchronized void onExit(Runnable newHint) {
        hint = newHint;
    }

    /** Announces a postmaster that this agent has started, so that it need not be polled. */
    synchronized void started(Process postmaster) {
        child = Optional.of(postmaster);
    }

    synchronized void watch(ProcFs.Stat postmaster) {
        if (watched == null || watched.pid() != postmaster.pid() || watched.startTicks() != postmaster.startTicks()) {
            watched = postmaster;
            notifyAll();
        }
    }

    @Override
    public synchronized void close() {
        closed = true;
        notifyAll();
    }

    private void run() {
        try {
            for (ProcFs.Stat postmaster = next(); postmaster != null; postmaster = next()) {
                Optional<Process> own = asChild(postmaster);
                if (own.isPresent()) {
                    own.get().waitFor(CHILD_WAIT_SECONDS, TimeUnit.SECONDS);
                }
                if (!ProcFs.isAlive(postmaster)) {
                    handleExit(postmaster);
                }
            }
        } catch (InterruptedException e) {
            LOG.debug("Stopped watching the postmaster after an interrupt", e);
        }
    }

    private synchronized Optional<Process> asChild(ProcFs.Stat postmaster) {
        return child.filter(process -> process.pid() == postmaster.pid());
    }

    /**
     * Returns the postmaster to watch, waiting until there is one, or null after close(). It first sleeps for one
     * polling interval, unless the postmaster is a running child of this agent.
     */
    @SuppressWarnings("WaitNotInLoop") // The first wait is only a polling delay, so a spurious wakeup is harmless.
    private synchronized ProcFs.Stat next() throws InterruptedException {
        boolean childRuns =
                watched != null && asChild(watched).map(Process::isAlive).orElse(false);
        if (!childRuns) {
            wait(POLL_MILLIS);
        }
        while (watched == null && !closed) {
            wait();
        }
        return closed ? null : watched;
    }

    @SuppressWarnings("ReferenceEquality") // Compare by identity to see if watch() has set a new postmaster.
    private void handleExit(ProcFs.Stat postmaster) throws InterruptedException {
        Runnable listener;
        synchronized (this) {
            if (watched != postmaster || closed) {
                return;
            }
            watched = null;
            listener = hint;
        }
        LOG.info("Postmaster {} has exited", postmaster.pid());
        try {
            listener.run();
            killOrphans();
        } catch (RuntimeException e) {
            LOG.error("Failed to handle the exit of postmaster {}", postmaster.pid(), e);
        }
    }

    /**
     * Kills orphaned backends, which could still commit or, if stuck, prevent the next postmaster from starting. The
     * scan is repeated, because a child that is just starting or exiting can be mistaken for a postmaster.
     */
    private void killOrphans() throws InterruptedException {
        Set<String> logged = new HashSet<>();
        boolean done = killOrphansOnce(logged);
        while (!done) {
            done = pauseOrHasOther() || killOrphansOnce(logged);
        }
    }

    /** Kills the server processes that have outlived their postmaster. Returns true if no server process was found. */
    private boolean killOrphansOnce(Set<String> logged) {
        ServerProcesses.Living living;
        try {
            living = processes.scan();
        } catch (UncheckedIOException e) {
            LOG.debug("Cannot check for orphaned PostgreSQL processes", e);
            return false;
        }
        if (living.postmaster().isEmpty()) {
            for (ProcFs.Stat orphan : living.others()) {
                if (logged.add(orphan.id())) {
                    LOG.warn("Killing process {}, which outlived its postmaster", orphan.pid());
                }
                PgProcess.kill(orphan);
            }
        }
        return living.isNone();
    }

    /** Waits for one polling interval. Returns true if there is a new postmaster to watch or this watcher is closed. */
    @SuppressWarnings("WaitNotInLoop") // The wait is only a polling delay, so a spurious wakeup is harmless.
    private synchronized boolean pauseOrHasOther() throws InterruptedException {
        if (watched == null && !closed) {
            wait(ORPHAN_POLL_MILLIS);
        }
        return watched != null || closed;
    }
}
