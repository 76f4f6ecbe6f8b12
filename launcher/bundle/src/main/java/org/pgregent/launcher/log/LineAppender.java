package org.pgregent.launcher.log;

import ch.qos.logback.classic.spi.ILoggingEvent;
import ch.qos.logback.core.AppenderBase;
import java.io.IOException;
import java.io.OutputStream;
import java.nio.charset.StandardCharsets;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.TimeUnit;
import org.pgregent.config.LogConfig;
import org.pgregent.rest.LogBacklog;
import org.pgregent.rest.Logs;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import org.slf4j.Marker;

/** A Logback appender that formats each event on the logging thread and queues the line for a writer thread. */
final class LineAppender extends AppenderBase<ILoggingEvent> {

    private static final Logger LOG = LoggerFactory.getLogger(LineAppender.class);

    /** The SLF4J marker of the status lines that the agent logs in every HA cycle. */
    private static final String HEARTBEAT = "heartbeat";

    /** The timeout for writing queued lines. It is long so that a slow disk does not lose the lines before an exit. */
    private static final int FLUSH_TIMEOUT_SECONDS = 10;

    private record Target(LineFormat format, LineQueue queue, boolean deduplicate) {
        static Target of(LogConfig config, OutputStream out) {
            LineQueue queue = new LineQueue(
                    out,
                    config.queue(),
                    lost -> LOG.warn("QueueHandler has lost {} log records", lost),
                    failure -> System.err.println("Could not write the log: " + failure.getMessage()
                            + "; log lines are lost until you free disk space or correct log.dir"));
            return new Target(LineFormat.of(config), queue, config.deduplicate());
        }
    }

    private final Map<String, String> heartbeats = new HashMap<>();
    private Target target;

    LineAppender(LogConfig config, OutputStream out) {
        this.target = Target.of(config, out);
        setName("program");
    }

    /** Switches the destination without losing or repeating lines. Returns whether the old queue was fully written. */
    boolean redirect(LogConfig config, OutputStream out) {
        Target next = Target.of(config, out);
        Target former;
        synchronized (this) {
            former = target;
            target = next;
        }
        try {
            return former.queue().close(FLUSH_TIMEOUT_SECONDS, TimeUnit.SECONDS);
        } catch (IOException e) {
            LOG.warn(
                    "Could not close the previous log file; continuing with the new log destination: {}",
                    e.getMessage());
            return false;
        }
    }

    synchronized LogBacklog backlog() {
        return target.queue().backlog();
    }

    /** AppenderBase calls this method while holding this object's lock. */
    @Override
    protected void append(ILoggingEvent event) {
        if (!target.deduplicate() || !isRepeated(event)) {
            String line = target.format().of(event);
            Logs.record(line);
            target.queue().add((line + "\n").getBytes(StandardCharsets.UTF_8));
        }
    }

    /** Returns whether a per-cycle status line has the same text as the last one with the same format string. */
    private boolean isRepeated(ILoggingEvent event) {
        List<Marker> markers = event.getMarkerList();
        return markers != null
                && markers.stream().anyMatch(marker -> marker.getName().equals(HEARTBEAT))
                && event.getFormattedMessage().equals(heartbeats.put(event.getMessage(), event.getFormattedMessage()));
    }
}
