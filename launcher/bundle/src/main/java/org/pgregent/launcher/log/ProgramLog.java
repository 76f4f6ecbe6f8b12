package org.pgregent.launcher.log;

import ch.qos.logback.classic.Level;
import ch.qos.logback.classic.Logger;
import ch.qos.logback.classic.LoggerContext;
import java.io.FilterOutputStream;
import java.io.IOException;
import java.io.OutputStream;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import org.pgregent.launcher.config.LogConfig;
import org.pgregent.launcher.rest.Backlog;
import org.slf4j.LoggerFactory;
import org.slf4j.bridge.SLF4JBridgeHandler;

/**
 * Where the program's log goes. Only the program does this: an embedding program has a log of its own, which an agent never
 * touches.
 */
public final class ProgramLog {

    private static final org.slf4j.Logger LOG = LoggerFactory.getLogger(ProgramLog.class);

    /** Patroni's file name, because log collectors look for it. */
    private static final String FILE = "patroni.log";

    /**
     * The clients of the stores report each lost connection on their own, again and again, with stack traces, and some of them
     * with the request they had in hand, credentials included. What matters of it is said once by org.pgregent.dcs.
     */
    private static final Map<String, Level> LIBRARIES = Map.ofEntries(
            Map.entry("io.etcd.jetcd", Level.OFF),
            Map.entry("io.grpc", Level.OFF),
            Map.entry("io.netty", Level.OFF),
            Map.entry("io.vertx", Level.OFF),
            Map.entry("org.apache.curator", Level.OFF),
            Map.entry("org.apache.http", Level.OFF),
            Map.entry("org.apache.zookeeper", Level.ERROR),
            Map.entry("org.apache.zookeeper.server.NettyServerCnxn", Level.OFF),
            Map.entry("org.apache.zookeeper.server.NettyServerCnxnFactory", Level.OFF),
            Map.entry("org.apache.zookeeper.server.quorum", Level.OFF),
            Map.entry("org.eclipse.jetty", Level.WARN));

    private static final ProgramLog THE_ONE = new ProgramLog();

    private Optional<LineAppender> appender = Optional.empty();
    private LogConfig present = LogConfig.USUAL;
    private boolean allWritten = true;

    private ProgramLog() {}

    /** There is one in a process. It begins with standard error and the usual format; the JDK's own logging goes the same way. */
    public static ProgramLog start() {
        SLF4JBridgeHandler.removeHandlersForRootLogger();
        SLF4JBridgeHandler.install();
        THE_ONE.backToUsual();
        return THE_ONE;
    }

    /** Once it has begun. */
    public static ProgramLog theOne() {
        return THE_ONE;
    }

    /**
     * From now on the log is like this; what was logged before is written first. The file is opened anew, so that one that was
     * moved away is let go.
     *
     * @throws IOException if the file cannot be written; then all stays as it was
     */
    public synchronized void apply(LogConfig config) throws IOException {
        direct(
                config,
                config.dir().isPresent()
                        ? new LogFile(
                                config.dir().get().resolve(FILE), config.mode(), config.files(), config.fileSize())
                        : new StandardError());
    }

    /** Lets go of a file that was moved away. */
    public synchronized void reopen() {
        try {
            apply(present);
        } catch (IOException e) {
            LoggerFactory.getLogger(ProgramLog.class).error("keeping the former log destination: {}", e.getMessage());
        }
    }

    /** Writes what is left, and goes on as at the start. False if ever lines could not be written in time; those are lost. */
    public synchronized boolean flush() {
        backToUsual();
        return allWritten;
    }

    private synchronized void backToUsual() {
        direct(LogConfig.USUAL, new StandardError());
    }

    private void direct(LogConfig config, OutputStream out) {
        present = config;
        LoggerContext context = (LoggerContext) LoggerFactory.getILoggerFactory();
        if (appender.isPresent()) {
            allWritten &= appender.get().redirect(config, out);
        } else {
            Logger root = context.getLogger(org.slf4j.Logger.ROOT_LOGGER_NAME);
            // What logback made of finding no configuration.
            root.detachAndStopAllAppenders();
            LineAppender made = new LineAppender(config, out);
            made.setContext(context);
            made.start();
            root.addAppender(made);
            Backlog.isToldBy(made::backlog);
            appender = Optional.of(made);
        }
        levels(context, config);
    }

    private static void levels(LoggerContext context, LogConfig config) {
        Logger root = context.getLogger(org.slf4j.Logger.ROOT_LOGGER_NAME);
        for (Logger logger : context.getLoggerList()) {
            if (logger != root) {
                logger.setLevel(null);
            }
        }
        root.setLevel(level(config.level()));
        LIBRARIES.forEach((name, level) -> context.getLogger(name).setLevel(level));
        List<String> refused = new ArrayList<>();
        config.levels().forEach((name, level) -> {
            String here = LoggerNames.here(name);
            if (isSilenced(here)) {
                refused.add(name);
            } else {
                context.getLogger(here).setLevel(level(level));
            }
        });
        if (!refused.isEmpty()) {
            LOG.warn(
                    "log.loggers: {} stay silent, for they may log credentials; see org.pgregent.dcs instead",
                    String.join(", ", refused));
        }
    }

    private static boolean isSilenced(String name) {
        return LIBRARIES.entrySet().stream()
                .anyMatch(library -> library.getValue() == Level.OFF
                        && (name.equals(library.getKey()) || name.startsWith(library.getKey() + ".")));
    }

    private static Level level(String name) {
        return switch (name.toUpperCase(Locale.ROOT)) {
            case "WARNING" -> Level.WARN;
            case "FATAL", "CRITICAL" -> Level.ERROR;
            default -> Level.toLevel(name, Level.INFO);
        };
    }

    /**
     * Others write there too, so it is never closed. Nor flushed at the end, which is done after each line: where a former line
     * still waits for a reader, the program would never end.
     */
    private static final class StandardError extends FilterOutputStream {
        StandardError() {
            super(System.err);
        }

        @Override
        public void write(byte[] bytes, int offset, int length) throws IOException {
            out.write(bytes, offset, length);
        }

        @Override
        public void close() {}
    }
}
