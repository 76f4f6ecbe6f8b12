package org.pgregent.launcher;

import java.io.IOException;
import java.time.Duration;
import java.util.List;
import org.pgregent.config.LogConfig;
import org.pgregent.config.schema.ConfigException;
import org.pgregent.host.Signals;
import org.pgregent.launcher.log.ProgramLog;
import org.pgregent.launcher.notify.ServiceManager;
import org.pgregent.launcher.run.NodeLifecycle;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Adds what a standalone agent needs and an embedded one does not: logging, signal handling and sd_notify. */
final class AgentProcess {

    private static final Logger LOG = LoggerFactory.getLogger(AgentProcess.class);

    /**
     * Delays the exit in Kubernetes, where a Service routes to a removed pod for about another second. During the
     * delay, clients get "connection refused" and retry at once, instead of hanging until connect_timeout.
     */
    private static final Duration POD_EXIT_DELAY = Duration.ofMillis(1500);

    private AgentProcess() {}

    static int run(NodeLifecycle lifecycle, LogConfig log, ServiceManager manager)
            throws ConfigException, InterruptedException {
        for (String signal : List.of("TERM", "INT")) {
            Signals.handle(signal, name -> {
                LOG.info("Received SIG{}, shutting down", name);
                manager.stopping();
                lifecycle.stop();
            });
        }
        Signals.handle("HUP", name -> {
            manager.reloading();
            // Reopen the log even if the reload fails, because the log file may have been rotated.
            ProgramLog.instance().reopen();
            lifecycle.reload();
            manager.ready();
        });
        try {
            ProgramLog.instance().apply(log);
        } catch (IOException e) {
            throw new ConfigException("could not open the log file: " + e.getMessage() + "; correct log.dir");
        }
        int exitCode = lifecycle.run(manager::ready);
        // In Kubernetes, delay the exit until the Service stops routing to this pod. Skip the delay if this node still
        // holds the leader key: if the kubelet killed it meanwhile, other nodes would treat its lease as expired.
        if (exitCode == 0 && !lifecycle.keptTheLeaderKey() && System.getenv("KUBERNETES_SERVICE_HOST") != null) {
            Thread.sleep(POD_EXIT_DELAY.toMillis());
        }
        return exitCode;
    }

    static void reconfigureLog(LogConfig log) {
        try {
            ProgramLog.instance().apply(log);
        } catch (IOException e) {
            LOG.error("Could not open the new log file; keeping the previous log destination: {}", e.getMessage());
        }
    }
}
