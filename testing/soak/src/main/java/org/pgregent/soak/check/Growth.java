package org.pgregent.soak.check;

import java.util.ArrayList;
import java.util.Collections;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.LongSummaryStatistics;
import java.util.Map;
import java.util.stream.Collectors;

/** Detects leaks: an agent's use of memory, threads, file descriptors and disk must not keep growing. */
public final class Growth {

    public enum Resource {
        MEMORY("Memory, MB", 64, 400),
        THREADS("Threads", 20, 250),
        DESCRIPTORS("File descriptors", 20, 300),
        STATE_SIZE("State directory, MB", 32, 200),
        STATE_FILES("State directory, files", 30, 200);

        public final String title;

        /**
         * The growth that is accepted as normal, because caches and pools fill up and features are loaded on demand.
         */
        private final long tolerance;

        /** The highest allowed value. It catches a fast leak even if the agent restarts too often to show a trend. */
        private final long limit;

        Resource(String title, long tolerance, long limit) {
            this.title = title;
            this.tolerance = tolerance;
            this.limit = limit;
        }
    }

    private record Series(Resource resource, String owner) {}

    private final Map<Series, List<Long>> samples = new LinkedHashMap<>();

    /**
     * Records a measurement taken between steps, and throws if it indicates a leak. {@code owner} identifies the
     * measured process or directory.
     */
    public synchronized void check(Resource resource, String owner, long value) {
        List<Long> series = samples.computeIfAbsent(new Series(resource, owner), any -> new ArrayList<>());
        series.add(value);
        if (value > resource.limit || keepsGrowing(series, resource.tolerance)) {
            throw new Violation("%s of %s is too high or keeps growing: %s".formatted(resource.title, owner, series));
        }
    }

    /**
     * Splits the series into three parts, and checks whether the minimum rises clearly from each part to the next. A
     * short peak or a single rise therefore does not count as growth.
     */
    private static boolean keepsGrowing(List<Long> series, long tolerance) {
        int third = series.size() / 3;
        if (third < 2) {
            return false;
        }
        long early = Collections.min(series.subList(0, third));
        long middle = Collections.min(series.subList(third, series.size() - third));
        long late = Collections.min(series.subList(series.size() - third, series.size()));
        return middle - early > tolerance / 2 && late - middle > tolerance / 2;
    }

    public synchronized LongSummaryStatistics summary(Resource resource) {
        return samples.entrySet().stream()
                .filter(series -> series.getKey().resource() == resource)
                .flatMap(series -> series.getValue().stream())
                .collect(Collectors.summarizingLong(Long::longValue));
    }
}
