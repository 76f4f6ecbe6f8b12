package org.pgregent.rest;

import java.util.function.Supplier;

/** The number of queued log lines, and of lines dropped from a full queue since the last warning about that. */
public record LogBacklog(int waiting, int lost) {

    /** Reports an empty queue by default, because an application that embeds the agent does its own logging. */
    private static volatile Supplier<LogBacklog> source = () -> new LogBacklog(0, 0);

    public static void setSource(Supplier<LogBacklog> log) {
        source = log;
    }

    public static LogBacklog now() {
        return source.get();
    }
}
