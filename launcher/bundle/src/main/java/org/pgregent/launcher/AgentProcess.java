package org.pgregent.launcher;

import java.io.IOException;
import java.time.Duration;
import java.util.List;
import org.pgregent.launcher.config.ConfigException;
import org.pgregent.launcher.config.LogConfig;
import org.pgregent.launcher.log.ProgramLog;
import org.pgregent.launcher.notify.ServiceManager;
import org.pgregent.launcher.run.Signals;
import org.pgregent.launcher.run.Work;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** What a process has around its agent and an embedded one has not: a log, signals, and a service manager that wants to know. */
final class AgentProcess {

    private static final Logger LOG = LoggerFactory.getLogger(AgentProcess.class);

    /**
     * A Service leads to a pod for about a second after its address was taken out. While the pod exists, a client is refused and tries
     * again at once. If the pod is gone, the client waits for its connect_timeout. So in a pod the process ends this much later.
     */
    private static final Duration SERVICES_FORGET = Duration.ofMillis(1500);

    private AgentProcess() {}

    static int run(Work work, LogConfig log, ServiceManager manager) throws ConfigException, InterruptedException {
        for (String signal : List.of("TERM", "INT")) {
            Signals.handle(signal, name -> {
                LOG.info("received SIG{}, ending", name);
                manager.stopping();
                work.stop();
            });
        }
        Signals.handle("HUP", name -> {
            manager.reloading();
            // Also if the configuration cannot be read: its file may have been moved away.
            ProgramLog.theOne().reopen();
            work.reload();
            manager.ready();
        });
        try {
            ProgramLog.theOne().apply(log);
        } catch (IOException e) {
            throw new ConfigException("the log cannot be opened: " + e.getMessage() + ": correct log.dir");
        }
        int exitCode = work.run(manager::ready);
        // A leader key that is kept on purpose would be lost if the kubelet killed the container during the pause.
        if (exitCode == 0 && !work.keptTheLeaderKey() && System.getenv("KUBERNETES_SERVICE_HOST") != null) {
            Thread.sleep(SERVICES_FORGET.toMillis());
        }
        return exitCode;
    }

    /** The folder was looked at when the configuration was read. */
    static void relog(LogConfig log) {
        try {
            ProgramLog.theOne().apply(log);
        } catch (IOException e) {
            LOG.error("keeping the former log destination: {}", e.getMessage());
        }
    }
}
