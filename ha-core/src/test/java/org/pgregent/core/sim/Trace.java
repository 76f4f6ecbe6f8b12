package org.pgregent.core.sim;

import java.util.ArrayDeque;
import java.util.List;

/** The events of a run as readable lines, and a hash over all of them to compare two runs. */
final class Trace {

    private static final int KEPT = 400;
    private final ArrayDeque<String> lines = new ArrayDeque<>();
    private final Scheduler scheduler;
    private final boolean keepAll;
    private long hash = 0xcbf29ce484222325L;

    Trace(Scheduler scheduler, boolean keepAll) {
        this.scheduler = scheduler;
        this.keepAll = keepAll;
    }

    void add(String source, String event) {
        long millis = scheduler.now() / 1_000_000;
        StringBuilder line = new StringBuilder(80).append('[');
        String seconds = Long.toString(millis / 1000);
        line.append(" ".repeat(Math.max(0, 4 - seconds.length())))
                .append(seconds)
                .append('.');
        long rest = millis % 1000;
        line.append(rest < 100 ? "0" : "")
                .append(rest < 10 ? "0" : "")
                .append(rest)
                .append("s] ");
        line.append(source).append(" ".repeat(Math.max(1, 9 - source.length()))).append(event);
        for (int i = 0; i < line.length(); i++) {
            hash = (hash ^ line.charAt(i)) * 0x100000001b3L;
        }
        hash = (hash ^ scheduler.now()) * 0x100000001b3L;
        lines.addLast(line.toString());
        if (!keepAll && lines.size() > KEPT) {
            lines.removeFirst();
        }
    }

    long hash() {
        return hash;
    }

    /** Returns all lines if {@code keepAll} is set, otherwise the most recent ones. */
    List<String> lines() {
        return List.copyOf(lines);
    }
}
