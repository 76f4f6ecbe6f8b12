package org.pgregent.dcs.zookeeper;

import static org.assertj.core.api.Assertions.assertThat;

import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import org.pgregent.dcs.testkit.FreePorts;
import org.pgregent.dcs.testkit.TestCertificates;

/**
 * Checks that TLS works with only this module's runtime dependencies. ZooKeeper does not declare all Netty modules that
 * TLS needs. In the full distribution another DCS client happens to supply them, but this module must not rely on that.
 */
@Tag("packaging")
@Timeout(value = 300, threadMode = Timeout.ThreadMode.SEPARATE_THREAD)
class MinimalClassPathIT {

    @Test
    void tlsWorksWithOnlyTheModulesOwnDependencies(@TempDir Path directory) throws Exception {
        // The build writes classpath.txt, which lists this module's runtime dependencies without the test dependencies.
        Path target = Path.of("target").toAbsolutePath();
        String libraries = Files.readString(target.resolve("classpath.txt")).strip();
        assertThat(libraries)
                .contains("netty-handler")
                .doesNotContain("jetcd", "grpc-", "consul", "junit", "assertj", "testcontainers", "tests.jar");
        TestCertificates ca = TestCertificates.in(directory.resolve("ca"));
        TestCertificates.Issued own = ca.issue("agent", "IP:127.0.0.1");
        List<Integer> ports = FreePorts.take(3);
        Path log = directory.resolve("alone.log");
        try (ZooKeeperServer server = ZooKeeperServer.of(1)) {
            server.withTls(ca, ca.issue("zk", "IP:127.0.0.1"), "need").started();
            Process process = new ProcessBuilder(
                            Path.of(System.getProperty("java.home"), "bin", "java")
                                    .toString(),
                            "-cp",
                            libraries + ":" + target.resolve("classes") + ":" + target.resolve("test-classes"),
                            MinimalClassPathMain.class.getName(),
                            directory.toString(),
                            ca.ca().toString(),
                            own.certificate().toString(),
                            own.key().toString(),
                            server.secureHosts().get(0),
                            "127.0.0.1:%d:%d:%d".formatted(ports.get(0), ports.get(1), ports.get(2)))
                    .redirectErrorStream(true)
                    .redirectOutput(log.toFile())
                    .start();
            try {
                assertThat(process.waitFor(240, TimeUnit.SECONDS))
                        .as(Files.readString(log))
                        .isTrue();
            } finally {
                process.destroyForcibly();
            }
            assertThat(process.exitValue()).as(Files.readString(log)).isZero();
            assertThat(log)
                    .content()
                    .contains("outside: written and read", "embedded: written and read")
                    .doesNotContain("NoClassDefFoundError", "ClassNotFoundException");
        }
    }
}
