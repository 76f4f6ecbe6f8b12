package org.pgregent.host;

import java.io.UncheckedIOException;
import java.time.Duration;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Terminates programs together with the processes that they have started. */
public final class ProcessSessions {
    private static final Logger LOG = LoggerFactory.getLogger(ProcessSessions.class);

    /** How long to wait for a killed process, which exits at once unless it is blocked on a hung disk. */
    private static final Duration KILL_TIMEOUT = Duration.ofSeconds(10);

    private ProcessSessions() {}

    /** Kills a process that setsid has started, and all other processes of its session. */
    public static void killSessionAndWait(Process process) {
        boolean interrupted = false;
        Deadline deadline = Deadline.in(KILL_TIMEOUT);
        while (!killSession(process)) {
            if (deadline.hasPassed()) {
                LOG.warn(
                        "Process {} or one of its children has not exited after SIGKILL; check for a hung disk",
                        process.pid());
                break;
            }
            try {
                Thread.sleep(10);
            } catch (InterruptedException e) {
                // Keep waiting despite the interrupt: killed processes exit soon, and none may be left behind.
                interrupted = true;
            }
        }
        if (interrupted) {
            Thread.currentThread().interrupt();
        }
    }

    private static boolean killSession(Process process) {
        boolean done = true;
        try {
            for (ProcFs.Stat stat : ProcFs.all()) {
                if (stat.session() == process.pid()) {
                    ProcessHandle.of(stat.pid()).ifPresent(ProcessHandle::destroyForcibly);
                    done = false;
                }
            }
        } catch (UncheckedIOException e) {
            LOG.debug("Cannot list the remaining child processes of process {}", process.pid(), e);
            done = false;
        }
        if (process.isAlive()) {
            process.destroyForcibly();
            done = false;
        }
        return done;
    }
}
