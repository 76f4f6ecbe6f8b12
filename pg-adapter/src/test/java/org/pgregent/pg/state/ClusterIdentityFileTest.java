package org.pgregent.pg.state;

import static org.assertj.core.api.Assertions.assertThat;

import java.nio.file.Files;
import java.nio.file.Path;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class ClusterIdentityFileTest {

    @TempDir
    Path tempDir;

    @Test
    void detectsACopyOnAnotherMachine() throws Exception {
        Path machine = Files.writeString(tempDir.resolve("machine-id"), "1234\n");
        ClusterIdentityFile here = new ClusterIdentityFile(tempDir, machine);
        assertThat(here.get()).isEmpty();
        assertThat(here.isCopied()).isFalse();
        here.write("/service/main 7123456789012345678");
        assertThat(new ClusterIdentityFile(tempDir, machine).get()).contains("/service/main 7123456789012345678");
        assertThat(new ClusterIdentityFile(tempDir, machine).isCopied()).isFalse();

        Path other = Files.writeString(tempDir.resolve("other-id"), "5678\n");
        ClusterIdentityFile there = new ClusterIdentityFile(tempDir, other);
        assertThat(there.get()).contains("/service/main 7123456789012345678");
        assertThat(there.isCopied()).isTrue();
        there.write("/service/main 7123456789012345678");
        assertThat(there.isCopied()).isFalse();
        assertThat(new ClusterIdentityFile(tempDir, tempDir.resolve("none")).isCopied())
                .isFalse();
    }
}
