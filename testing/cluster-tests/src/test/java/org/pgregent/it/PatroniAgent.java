package org.pgregent.it;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.concurrent.TimeUnit;
import java.util.stream.Stream;
import org.pgregent.host.AsUser;
import org.pgregent.launcher.demo.DemoNode;

/** Runs Patroni as the agent of a node, with the same configuration file. */
public final class PatroniAgent implements AutoCloseable {

    private final DemoNode node;
    private final Process process;

    /**
     * Starts Patroni. Its output is appended to the node's agent log, so that one file shows the node's whole history.
     */
    public static PatroniAgent start(ClusterHarness harness, DemoNode node) throws IOException, InterruptedException {
        harness.awaitTurn();
        List<String> command =
                List.of("/usr/bin/python3", "-m", "patroni", node.configFile().toString());
        ProcessBuilder builder = new ProcessBuilder(
                        AsUser.isRunningAsRoot()
                                ? AsUser.named("postgres").orElseThrow().prefix(command)
                                : command)
                .directory(Path.of("/").toFile())
                .redirectErrorStream(true)
                .redirectOutput(ProcessBuilder.Redirect.appendTo(node.log().toFile()));
        builder.environment().put("PYTHONPATH", copyPatroni(harness).toString());
        builder.environment().putAll(ExternalKubernetes.environment(harness.configuration(node)));
        return new PatroniAgent(node, builder.start());
    }

    private PatroniAgent(DemoNode node, Process process) {
        this.node = node;
        this.process = process;
    }

    /** Copies Patroni into the cluster's directory, because the postgres user cannot read root's cache directory. */
    private static Path copyPatroni(ClusterHarness harness) throws IOException {
        Path copy = harness.cluster().directory().resolve("patroni");
        if (!Files.exists(copy)) {
            try (Stream<Path> files = Files.walk(PatroniCtl.UNPACKED)) {
                for (Path file : files.toList()) {
                    Files.copy(file, copy.resolve(PatroniCtl.UNPACKED.relativize(file)));
                }
            }
        }
        return copy;
    }

    DemoNode node() {
        return node;
    }

    /** Stops Patroni with SIGTERM, as systemd would. In maintenance mode PostgreSQL keeps running. */
    void stop() throws InterruptedException {
        process.destroy();
        assertThat(process.waitFor(ClusterHarness.WAIT_TIMEOUT.toSeconds(), TimeUnit.SECONDS))
                .as("Patroni on " + node.name() + " exited")
                .isTrue();
    }

    public long pid() {
        return process.pid();
    }

    public void kill() throws InterruptedException {
        process.destroyForcibly().waitFor();
    }

    @Override
    public void close() {
        process.destroyForcibly();
    }
}
