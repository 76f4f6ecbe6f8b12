package org.pgregent.host;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;

/** Determines the memory that PostgreSQL can use. The JVM's own figure misses the limits of parent cgroups. */
public final class MemoryLimit {

    private MemoryLimit() {}

    /** Returns the lowest of the machine's memory and the limits of this process's cgroups, in bytes. */
    public static long ofThisProcess() throws IOException {
        return below(Path.of("/"));
    }

    static long below(Path root) throws IOException {
        long bytes = Long.parseLong(
                        Files.readAllLines(root.resolve("proc/meminfo")).get(0).replaceAll("\\D", ""))
                << 10;
        Path groups = root.resolve("proc/self/cgroup");
        for (String line : Files.exists(groups) ? Files.readAllLines(groups) : List.<String>of()) {
            String[] fields = line.split(":", 3);
            Path top = root.resolve("sys/fs/cgroup").resolve(fields[1]);
            for (Path group = Path.of(top + fields[2]); group.startsWith(top); group = group.getParent()) {
                bytes = Math.min(bytes, lowestLimitOf(group));
            }
        }
        return bytes;
    }

    /** Returns {@link Long#MAX_VALUE} if the cgroup has no limit. */
    private static long lowestLimitOf(Path group) throws IOException {
        long bytes = Long.MAX_VALUE;
        for (String name : List.of("memory.max", "memory.high", "memory.limit_in_bytes")) {
            Path file = group.resolve(name);
            if (!Files.isReadable(file)) {
                continue;
            }
            String limit = Files.readAllLines(file).get(0);
            if (limit.matches("\\d{1,18}")) {
                bytes = Math.min(bytes, Long.parseLong(limit));
            }
        }
        return bytes;
    }
}
