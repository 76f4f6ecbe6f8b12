package org.pgregent.launcher.log;

import ch.qos.logback.classic.Level;
import ch.qos.logback.classic.Logger;
import ch.qos.logback.classic.LoggerContext;
import ch.qos.logback.classic.spi.ThrowableProxy;
import ch.qos.logback.classic.spi.ThrowableProxyUtil;
import java.io.FilterOutputStream;
import java.io.IOException;
import java.io.OutputStream;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import org.pgregent.config.LogConfig;
import org.pgregent.rest.LogBacklog;
import org.slf4j.LoggerFactory;
import org.slf4j.bridge.SLF4JBridgeHandler;

/** Configures logging for the standalone program. An embedded agent never changes its application's logging. */
public final class ProgramLog {

    private static final org.slf4j.Logger LOG = LoggerFactory.getLogger(ProgramLog.class);

    /** Patroni's file name, because log collectors look for it. */
    private static final String FILE = "patroni.log";

    /**
     * Default log levels of libraries. The DCS clients log every lost connection repeatedly with a stack trace, and
     * some include the request with its credentials. org.pgregent.dcs logs the relevant information once instead.
     */
    private static final Map<String, Level> LIBRARIES = Map.ofEntries(
            Map.entry("io.etcd.jetcd", Level.OFF),
            Map.entry("io.grpc", Level.OFF),
            Map.entry("io.netty", Level.OFF),
            Map.entry("io.vertx", Level.OFF),
            Map.entry("org.apache.curator", Level.OFF),
            Map.entry("org.apache.http", Level.OFF),
            Map.entry("org.apache.zookeeper", Level.ERROR),
            // With TLS, this prints a stack trace for each expired session, which the plug-in reports itself.
            Map.entry("org.apache.zookeeper.ClientCnxnSocketNetty", Level.OFF),
            Map.entry("org.apache.zookeeper.server.NettyServerCnxn", Level.OFF),
            Map.entry("org.apache.zookeeper.server.NettyServerCnxnFactory", Level.OFF),
            Map.entry("org.apache.zookeeper.server.quorum", Level.OFF),
            Map.entry("org.eclipse.jetty", Level.WARN),
            // These two loggers would quote every malformed request, even from unauthenticated clients.
            Map.entry("org.eclipse.jetty.http.HttpParser", Level.OFF),
            Map.entry("org.eclipse.jetty.util.HostPort", Level.OFF));

    private static final ProgramLog INSTANCE = new ProgramLog();

    private Optional<LineAppender> appender = Optional.empty();
    private LogConfig current = LogConfig.DEFAULTS;
    private boolean allWritten = true;

    private ProgramLog() {}

    /** Starts logging to standard error in the default format, and routes java.util.logging to this log. */
    public static ProgramLog start() {
        SLF4JBridgeHandler.removeHandlersForRootLogger();
        SLF4JBridgeHandler.install();
        INSTANCE.resetToDefault();
        // Load the classes that log an exception now, because the exception may be that no class can be loaded.
        ThrowableProxyUtil.asString(new ThrowableProxy(new Error(new Error())));
        return INSTANCE;
    }

    /** Returns the process-wide instance. {@link #start} must have been called. */
    public static ProgramLog instance() {
        return INSTANCE;
    }

    /**
     * Writes the queued lines and applies the configuration. Always reopens the log file, to release a rotated file. If
     * the file cannot be opened, the previous configuration stays in effect.
     */
    public synchronized void apply(LogConfig config) throws IOException {
        direct(
                config,
                config.dir().isPresent()
                        ? new LogFile(
                                config.dir().get().resolve(FILE), config.mode(), config.files(), config.fileSize())
                        : new StandardError());
    }

    public synchronized void reopen() {
        try {
            apply(current);
        } catch (IOException e) {
            LoggerFactory.getLogger(ProgramLog.class)
                    .error("Could not reopen the log file; keeping the previous log destination: {}", e.getMessage());
        }
    }

    /** Writes the queued lines and reverts to standard error. Returns false if this or an earlier flush timed out. */
    public synchronized boolean flush() {
        resetToDefault();
        return allWritten;
    }

    private synchronized void resetToDefault() {
        direct(LogConfig.DEFAULTS, new StandardError());
    }

    private void direct(LogConfig config, OutputStream out) {
        current = config;
        LoggerContext context = (LoggerContext) LoggerFactory.getILoggerFactory();
        if (appender.isPresent()) {
            allWritten &= appender.get().redirect(config, out);
        } else {
            Logger root = context.getLogger(org.slf4j.Logger.ROOT_LOGGER_NAME);
            // Remove the console appender that Logback installs when it finds no configuration.
            root.detachAndStopAllAppenders();
            LineAppender created = new LineAppender(config, out);
            created.setContext(context);
            created.start();
            root.addAppender(created);
            LogBacklog.setSource(created::backlog);
            appender = Optional.of(created);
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
            String javaName = LoggerNames.toJavaName(name);
            if (mayLogCredentials(javaName, level(level))) {
                refused.add(name);
            } else {
                context.getLogger(javaName).setLevel(level(level));
            }
        });
        if (!refused.isEmpty()) {
            LOG.warn(
                    "Ignoring {} in log.loggers because these libraries may log credentials;"
                            + " set a level for org.pgregent.dcs instead",
                    String.join(", ", refused));
        }
    }

    /** At DEBUG, Jetty logs the Authorization header, and ZooKeeper a digest of the quorum's secret. */
    private static boolean mayLogCredentials(String name, Level level) {
        return LIBRARIES.entrySet().stream()
                .anyMatch(library -> (library.getValue() == Level.OFF || !level.isGreaterOrEqual(Level.INFO))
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
     * Wraps standard error, which is shared and therefore never closed. close() does not flush either: each line is
     * already flushed, and a flush behind a blocked write would keep the process from exiting.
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
