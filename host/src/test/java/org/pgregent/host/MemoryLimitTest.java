package org.pgregent.host;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class MemoryLimitTest {

    @TempDir
    Path root;

    private void write(String file, String text) throws IOException {
        Files.createDirectories(root.resolve(file).getParent());
        Files.writeString(root.resolve(file), text + "\n");
    }

    @Test
    void theLowestLimitOfAnyEnclosingGroupCounts() throws IOException {
        write("proc/meminfo", "MemTotal:  8 kB");
        write("proc/self/cgroup", "4:memory:/docker/unseen\n0::/outer/inner");
        write("sys/fs/cgroup/outer/inner/memory.max", "max");
        write("sys/fs/cgroup/memory/memory.limit_in_bytes", "9223372036854771712");
        assertThat(MemoryLimit.below(root)).isEqualTo(8192);
        write("sys/fs/cgroup/outer/memory.max", "4000");
        assertThat(MemoryLimit.below(root)).isEqualTo(4000);
        write("sys/fs/cgroup/memory/memory.limit_in_bytes", "2000");
        assertThat(MemoryLimit.below(root)).isEqualTo(2000);
    }
}
