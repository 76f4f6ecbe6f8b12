package org.pgregent.it;

import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.concurrent.TimeUnit;
import java.util.function.UnaryOperator;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.pgregent.example.table.TableServer;
import org.pgregent.host.AsUser;
import org.pgregent.host.Jvm;
import org.pgregent.host.StateEntry;
import org.pgregent.launcher.demo.DemoNode;

/** Runs clusters on the example DCS plug-in, which keeps its keys in a table on a separate PostgreSQL server. */
@Tag("dcs")
@Timeout(600)
class PluginDcsIT {

    private static Path directory;
    private static TableServer server;

    @BeforeAll
    static void startDcs() throws Exception {
        directory = Files.createTempDirectory("pgregent-it-plugin-").toRealPath();
        Files.setPosixFilePermissions(directory, PosixFilePermissions.fromString("rwxr-xr-x"));
        Path home = Files.createDirectory(directory.resolve("server"));
        UnaryOperator<List<String>> asUser = UnaryOperator.identity();
        if (AsUser.isRunningAsRoot()) {
            AsUser postgres = AsUser.named("postgres").orElseThrow();
            Files.setOwner(
                    home, home.getFileSystem().getUserPrincipalLookupService().lookupPrincipalByName(postgres.name()));
            asUser = postgres::prefix;
        }
        server = TableServer.start(home.resolve("data"), directory, asUser);
    }

    @AfterAll
    static void stopDcs() throws IOException {
        if (server != null) {
            server.close();
        }
        try (Stream<Path> all = Files.walk(directory)) {
            for (Path each : all.sorted(Comparator.reverseOrder()).toList()) {
                Files.delete(each);
            }
        }
    }

    /** Installs the plug-in as an operator would, by copying its jar and its library into a directory. */
    private static Path installPlugin(String name) throws IOException {
        Path from = Path.of(
                System.getProperty("pgregent.plugin", "../../examples/custom-dcs/target/plugin/postgres-table"));
        Path plugins = Files.createDirectory(directory.resolve(name));
        Path to = Files.createDirectory(plugins.resolve("postgres-table"));
        for (Path each : List.of(plugins, to)) {
            Files.setPosixFilePermissions(each, PosixFilePermissions.fromString("rwxr-xr-x"));
        }
        List<Path> jars = jarsIn(from);
        assertThat(jars).hasSize(2);
        for (Path jar : jars) {
            Path copy = Files.copy(jar, to.resolve(jar.getFileName()), StandardCopyOption.COPY_ATTRIBUTES);
            Files.setPosixFilePermissions(copy, PosixFilePermissions.fromString("rw-r--r--"));
        }
        return plugins;
    }

    private static List<Path> jarsIn(Path directory) throws IOException {
        try (Stream<Path> all = Files.list(directory)) {
            return all.filter(file -> file.toString().endsWith(".jar")).toList();
        }
    }

    private static UnaryOperator<Map<String, Object>> usePlugin(Path plugins) {
        return config -> {
            config.remove("zookeeper");
            config.put("postgres_table", TableServer.settings(server.port()));
            ClusterHarness.section(config, "regent").put("plugins", plugins.toString());
            return config;
        };
    }

    @Test
    void aClusterStartsFailsOverAndSurvivesADcsRestart() throws Exception {
        Path plugins = installPlugin("plugins-of-a-cluster");
        try (ClusterHarness harness = ClusterHarness.create("plugin-store", 3, ClusterHarness.SHORT_TTL)) {
            for (DemoNode node : harness.nodes()) {
                harness.edit(node, usePlugin(plugins));
            }
            harness.started();
            DemoNode old = harness.leader();
            harness.startWriters();
            harness.allowLostTail("an asynchronous primary is killed");
            harness.await("acknowledgements", () -> harness.writer(old).acks().size() >= 100);

            long killed = System.nanoTime();
            harness.killAgentAndPostgres(old);
            DemoNode next = harness.awaitLeaderOtherThan(old);
            harness.awaitWritesOn(next, killed);
            harness.assertNoSplitBrain(old, next);
            System.out.printf(
                    "MEASURED agent and PostgreSQL killed, store in a table: no writes for %.2f s%n",
                    (harness.writer(next).acks().get(0).nanos() - killed) / 1e9);
            harness.start(old);
            harness.awaitAllStreaming();

            server.kill();
            server.start();
            long restarted = System.nanoTime();
            harness.awaitAllStreaming();
            harness.awaitWritesOn(harness.leader(), restarted);
        }
    }

    private static String expectStartupFailure(ClusterHarness harness, UnaryOperator<Map<String, Object>> config)
            throws Exception {
        DemoNode node = harness.nodes().get(0);
        harness.edit(node, config);
        harness.start(node);
        Process agent = harness.cluster().agent(node).orElseThrow();
        boolean exited = agent.waitFor(ClusterHarness.WAIT_TIMEOUT.toSeconds(), TimeUnit.SECONDS);
        String log = harness.logOf(node);
        assertThat(exited).as(log).isTrue();
        assertThat(agent.exitValue()).as(log).isEqualTo(1);
        assertThat(log).doesNotContain("\tat org.pgregent");
        return log;
    }

    @Test
    void aMissingOrInsecurePluginIsAStartupError() throws Exception {
        Path plugins = installPlugin("plugins-refused");
        try (ClusterHarness harness = ClusterHarness.create("plugin-refused", 1, ClusterHarness.SHORT_TTL)) {
            Files.setPosixFilePermissions(plugins, PosixFilePermissions.fromString("rwxrwxrwx"));
            assertThat(expectStartupFailure(harness, usePlugin(plugins)))
                    .contains(plugins + " is writable by users other than its owner")
                    .contains("chmod go-w");

            Files.setPosixFilePermissions(plugins, PosixFilePermissions.fromString("rwxr-xr-x"));
            for (Path jar : jarsIn(plugins.resolve("postgres-table"))) {
                if (jar.getFileName().toString().startsWith("postgresql")) {
                    Files.delete(jar);
                }
            }
            assertThat(expectStartupFailure(harness, usePlugin(plugins)))
                    .contains(plugins + "/postgres-table is incompatible or incomplete")
                    .contains("org/postgresql/Driver")
                    .contains("any missing library into one subdirectory");

            assertThat(expectStartupFailure(harness, config -> {
                        ClusterHarness.section(config, "regent").remove("plugins");
                        return config;
                    }))
                    .contains("no DCS is configured")
                    .contains("zookeeper");
        }
    }

    /**
     * Checks that the agent loads plug-ins from the plugins directory next to the jar by default. If it starts as root
     * and switches to a user who cannot read that directory, it must first copy the plug-ins.
     */
    @Test
    void pluginsNextToTheJarStayAvailableAfterDroppingRoot() throws Exception {
        assumeTrue(AsUser.isRunningAsRoot(), "switching to another user requires root");
        Path plugins = installPlugin("plugins");
        Path jar = Files.copy(BuildArtifacts.jar(), directory.resolve("pgregent.jar"));
        try (ClusterHarness harness = ClusterHarness.create("plugin-beside", 1, ClusterHarness.SHORT_TTL)) {
            DemoNode node = harness.nodes().get(0);
            harness.edit(node, usePlugin(plugins));
            harness.edit(node, config -> {
                ClusterHarness.section(config, "regent").remove("plugins");
                return config;
            });
            assertThat(unprivilegedCommand(jar, node)).containsSequence("--plugins", plugins.toString());

            Files.setPosixFilePermissions(plugins, PosixFilePermissions.fromString("rwx------"));
            Path copies = StateEntry.PROGRAM.in(node.stateDir()).resolve("plugin-copies");
            assertThat(unprivilegedCommand(jar, node)).containsSequence("--plugins", copies.toString());
            assertThat(Files.getOwner(copies).getName()).isEqualTo("postgres");
            assertThat(copies.resolve("postgres-table")).isDirectoryContaining("glob:**.jar");
        }
    }

    /** Returns the command line with which an agent started as root re-executes itself as an unprivileged user. */
    private static List<String> unprivilegedCommand(Path jar, DemoNode node) throws Exception {
        // Use a root-owned copy of the configuration file, because an agent running as root rejects a configuration
        // file owned by another user.
        Path file = Files.write(directory.resolve("node.yml"), Files.readAllBytes(node.configFile()));
        Process process = new ProcessBuilder(Jvm.command(jar.toString(), "internal-stage", file.toString()))
                .redirectErrorStream(true)
                .start();
        String output = new String(process.getInputStream().readAllBytes(), StandardCharsets.UTF_8);
        assertThat(process.waitFor()).as(output).isZero();
        return output.lines().toList();
    }
}
