package org.pgregent.launcher.log;

import ch.qos.logback.classic.Level;
import ch.qos.logback.classic.Logger;
import ch.qos.logback.classic.spi.ILoggingEvent;
import ch.qos.logback.classic.spi.IThrowableProxy;
import ch.qos.logback.classic.spi.ThrowableProxyUtil;
import java.time.Instant;
import java.util.Optional;
import java.util.function.Function;
import org.slf4j.LoggerFactory;

/** Provides a log event's fields under the names of Python's LogRecord. Call it on the thread that logs the event. */
final class LogRecordFields {

    private static final long PID = ProcessHandle.current().pid();
    private static final long START = System.currentTimeMillis();

    private final Function<Instant, String> time;
    private final boolean tracesOnlyAtDebug;

    LogRecordFields(Function<Instant, String> time, boolean tracesOnlyAtDebug) {
        this.time = time;
        this.tracesOnlyAtDebug = tracesOnlyAtDebug;
    }

    Object get(String name, ILoggingEvent event) {
        return switch (name) {
            case "asctime" -> time.apply(event.getInstant());
            case "created" -> event.getInstant().toEpochMilli() / 1000.0;
            case "msecs" -> event.getInstant().toEpochMilli() % 1000;
            case "relativeCreated" -> event.getInstant().toEpochMilli() - START;
            case "levelname" -> isCritical(event) ? "CRITICAL" : level(event.getLevel());
            case "levelno" -> isCritical(event) ? 50 : event.getLevel().toInt() / 1000;
            case "message" -> message(event);
            case "name" -> event.getLoggerName();
            case "process" -> PID;
            case "processName" -> "MainProcess";
            case "thread" -> Thread.currentThread().getId();
            case "threadName" -> event.getThreadName();
            case "lineno" -> caller(event).getLineNumber();
            case "funcName" -> caller(event).getMethodName();
            case "filename", "pathname" -> file(event);
            case "module" -> file(event).replaceFirst("\\.java$", "");
            default -> throw new IllegalArgumentException(name);
        };
    }

    /** Returns the stack trace of the event's exception, if there is one and traceback_level allows it. */
    Optional<String> trace(ILoggingEvent event) {
        return Optional.ofNullable(event.getThrowableProxy())
                .filter(thrown -> showsTraces(event))
                .map(thrown -> ThrowableProxyUtil.asString(thrown).stripTrailing());
    }

    private String message(ILoggingEvent event) {
        IThrowableProxy thrown = event.getThrowableProxy();
        if (thrown == null || showsTraces(event)) {
            return event.getFormattedMessage();
        }
        String error = thrown.getMessage() == null ? thrown.getClassName() : thrown.getMessage();
        return event.getFormattedMessage() + ", DETAIL: '" + error + "'";
    }

    private boolean showsTraces(ILoggingEvent event) {
        if (!tracesOnlyAtDebug) {
            return true;
        }
        return LoggerFactory.getLogger(event.getLoggerName()) instanceof Logger logger && logger.isDebugEnabled();
    }

    /** Returns whether the event has the marker "critical", which stands in for Python's level CRITICAL. */
    private static boolean isCritical(ILoggingEvent event) {
        return event.getMarkerList() != null
                && event.getMarkerList().stream()
                        .anyMatch(marker -> marker.getName().equals("critical"));
    }

    private static String level(Level level) {
        return level == Level.WARN ? "WARNING" : level == Level.TRACE ? "DEBUG" : level.toString();
    }

    private static StackTraceElement caller(ILoggingEvent event) {
        StackTraceElement[] callers = event.getCallerData();
        return callers.length == 0 ? new StackTraceElement("?", "?", "?", 0) : callers[0];
    }

    private static String file(ILoggingEvent event) {
        String file = caller(event).getFileName();
        return file == null ? "?" : file;
    }
}
