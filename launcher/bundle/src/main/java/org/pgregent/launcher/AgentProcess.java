package org.pgregent.launcher;

import java.io.IOException;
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
        return work.run(manager::ready);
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
