package org.pgregent.it.benchmark;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.util.Map;
import java.util.TreeMap;
import java.util.stream.Stream;

/** Reads from /proc what an agent's CPU time and memory are used for. */
final class ProcessProfile {

    /** Patterns of thread names, which Linux cuts to 15 characters. Pools are left out, because their threads exit. */
    private static final Map<String, String> THREADS = Map.of(
            "C1 .*", "JIT compiler",
            "VM .*|Service Thread|Monitor Deflati", "JVM housekeeping and garbage collection",
            "postgres-probe|postmaster-watc|commit-watch", "watching PostgreSQL",
            "java", "HA loop");

    private ProcessProfile() {}

    /** Returns the CPU time of the threads that are alive, by component. */
    static Map<String, Double> cpuSeconds(long pid) throws IOException {
        Map<String, Double> seconds = new TreeMap<>();
        try (Stream<Path> threads = Files.list(Path.of("/proc/" + pid + "/task"))) {
            for (Path thread : threads.toList()) {
                try {
                    String name = Files.readString(thread.resolve("comm")).strip();
                    String nanos = Files.readString(thread.resolve("schedstat")).split(" ", -1)[0];
                    THREADS.forEach((pattern, component) -> {
                        if (name.matches(pattern)) {
                            seconds.merge(component, Long.parseLong(nanos) / 1e9, Double::sum);
                        }
                    });
                } catch (NoSuchFileException exited) {
                    // The thread's time still counts in the total of the process.
                }
            }
        }
        return seconds;
    }

    /** Returns the resident memory by kind of mapping. */
    static Map<String, Double> residentMegabytes(long pid) throws IOException {
        Map<String, Double> megabytes = new TreeMap<>();
        String kind = "";
        for (String line : Files.readAllLines(Path.of("/proc/" + pid + "/smaps"))) {
            if (line.matches("\\p{XDigit}+-.*")) {
                kind = line.endsWith(".jsa")
                        ? "class data archives"
                        : line.contains(" /") ? "other files" : "anonymous";
            } else if (line.startsWith("Rss:")) {
                megabytes.merge(kind, Long.parseLong(line.replaceAll("\\D", "")) / 1024.0, Double::sum);
            }
        }
        return megabytes;
    }
}
