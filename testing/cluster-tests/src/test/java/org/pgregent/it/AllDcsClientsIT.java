package org.pgregent.it;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.TimeUnit;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;
import org.pgregent.core.cluster.Json;
import org.pgregent.dcs.consul.ConsulServer;
import org.pgregent.dcs.etcd.EtcdServer;
import org.pgregent.dcs.testkit.FreePorts;
import org.pgregent.host.Jvm;

/**
 * Runs all DCS clients, the ZooKeeper server and Jetty in one process from the packaged jar, both on the build's Java
 * version and on the newest supported one.
 */
@Tag("dcs")
@Tag("etcd")
@Tag("consul")
@Tag("zookeeper")
@Tag("process")
@Timeout(300)
class AllDcsClientsIT {

    private static final Path JAR = Path.of(System.getProperty("pgregent.jar", "../../launcher/target/pgregent.jar"));

    @TempDir
    Path directory;

    private final Map<String, Object> sections = new LinkedHashMap<>();
    private final List<AutoCloseable> servers = new ArrayList<>();

    /** Starts a server for each DCS and records its configuration section. */
    @BeforeEach
    void startServers() throws Exception {
        sections.put("zookeeper", embeddedZooKeeper());
        sections.put("etcd3", started(EtcdServer.start()).section());
        sections.put(
                "consul",
                started(ConsulServer.start(directory.resolve("consul"))).section(0));
    }

    private <T extends AutoCloseable> T started(T server) {
        servers.add(server);
        return server;
    }

    @AfterEach
    void stopServers() throws Exception {
        for (AutoCloseable server : servers) {
            server.close();
        }
    }

    /** Returns the configuration of an embedded ZooKeeper server, which runs inside the process under test. */
    private Map<String, Object> embeddedZooKeeper() throws IOException {
        List<Integer> ports = FreePorts.take(3);
        String server = "127.0.0.1:" + ports.get(0) + ":" + ports.get(1) + ":" + ports.get(2);
        return Map.of(
                "embedded",
                Map.of("id", 1, "data_dir", directory.resolve("quorum").toString(), "servers", Map.of("1", server)));
    }

    /**
     * Returns the build's JDK, JAVA21_HOME if that is set, and JDK 25 if it is installed. In CI, JDK 25 is required.
     */
    static Stream<Path> javaHomes() throws IOException {
        Path own = Path.of(System.getProperty("java.home"));
        Optional<Path> newest = java25();
        if (newest.isEmpty()) {
            String missing = "no JDK 25 in /usr/lib/jvm, and JAVA25_HOME is not set: the DCS clients are tested on "
                    + own + " only";
            if (System.getenv("CI") != null) {
                throw new IllegalStateException(missing + "; install one");
            }
            System.out.println(missing);
        }
        Optional<Path> java21 =
                Optional.ofNullable(System.getenv("JAVA21_HOME")).map(Path::of);
        return Stream.of(Optional.of(own), java21, newest)
                .flatMap(Optional::stream)
                .distinct();
    }

    @ParameterizedTest
    @MethodSource("javaHomes")
    void allDcsClientsWorkInOneProcess(Path javaHome) throws Exception {
        System.out.println("All DCS clients in one process on " + javaHome);
        useAll(javaHome);
    }

    /** The warm-up command runs an agent and every DCS client, so it provokes all of the JVM's warnings. */
    @ParameterizedTest
    @MethodSource("javaHomes")
    void theJvmPrintsNoWarnings(Path javaHome) throws Exception {
        for (List<String> command : List.of(
                List.of(BuildArtifacts.command("regent").toString(), Jvm.WARM_UP),
                List.of(BuildArtifacts.command("regentctl").toString(), "--help"))) {
            assertThat(SetupProcess.start(directory, command, Map.of("JAVA_HOME", javaHome.toString()), "")
                            .succeeds())
                    .doesNotContain("[error]", "[warning]", "sun.misc.Unsafe", "restricted method", "VFORK");
        }
    }

    /**
     * No switchover occurs during the warm-up. The variable also makes java -version print an additional first line.
     */
    @ParameterizedTest
    @MethodSource("javaHomes")
    void theClassDataArchiveHasTheLambdasOfASwitchover(Path javaHome) throws Exception {
        // The warm-up may run as another user.
        Files.setPosixFilePermissions(directory, PosixFilePermissions.fromString("rwxr-xr-x"));
        Path log = Files.createFile(directory.resolve("classes.log"));
        Files.setPosixFilePermissions(log, PosixFilePermissions.fromString("rw-rw-rw-"));
        Map<String, String> environment = Map.of(
                "JAVA_HOME", javaHome.toString(), "_JAVA_OPTIONS", "-Xlog:class+load:file=" + log + "::filecount=0");
        List<String> command = List.of(BuildArtifacts.command("regent").toString(), Jvm.WARM_UP);

        assertThat(SetupProcess.start(directory, command, environment, "").succeeds())
                .doesNotContain("sun.misc.Unsafe");

        assertThat(Files.readAllLines(log))
                .filteredOn(line -> line.contains("rules.Successor$$Lambda"))
                .isNotEmpty()
                .allMatch(line -> line.contains("shared objects file"));
    }

    /**
     * A script stands in for the previous Java. The JVM refuses the archive of any other build, as it does this one.
     */
    @Test
    void theClassDataArchiveIsRecreatedAfterAnUpdateOfJava() throws Exception {
        // The warm-up may run as another user.
        Files.setPosixFilePermissions(directory, PosixFilePermissions.fromString("rwxr-xr-x"));
        Path bin = Files.createDirectories(directory.resolve("program/bin"));
        Path regent = Files.copy(BuildArtifacts.command("regent"), bin.resolve("regent"));
        Files.copy(JAR, bin.resolveSibling("pgregent.jar"));
        Path previousJava = Files.writeString(
                bin.resolve("java"), """
                #!/bin/sh
                for flag; do
                    case $flag in
                        -version) echo 'openjdk version "%d.0.0"' ;;
                        -XX:ArchiveClassesAtExit=*) echo previous >"${flag#*=}" ;;
                    esac
                done
                """.formatted(Runtime.version().feature()));
        Files.setPosixFilePermissions(previousJava, Files.getPosixFilePermissions(regent));

        for (String javaHome : List.of(bin.getParent().toString(), System.getProperty("java.home"))) {
            SetupProcess.start(directory, List.of(regent.toString(), "--version"), Map.of("JAVA_HOME", javaHome), "")
                    .succeeds();
        }

        try (Stream<Path> files = Files.list(bin.getParent())) {
            assertThat(files.filter(file -> file.toString().endsWith(".jsa")))
                    .singleElement()
                    .satisfies(archive -> assertThat(Files.size(archive)).isGreaterThan(1 << 20));
        }
    }

    private static Optional<Path> java25() throws IOException {
        String named = System.getenv("JAVA25_HOME");
        if (named != null) {
            return Optional.of(Path.of(named));
        }
        Path all = Path.of("/usr/lib/jvm");
        if (!Files.isDirectory(all)) {
            return Optional.empty();
        }
        try (Stream<Path> homes = Files.list(all)) {
            return homes.filter(AllDcsClientsIT::isJava25).findFirst();
        }
    }

    private static boolean isJava25(Path home) {
        try {
            return Files.isExecutable(home.resolve("bin").resolve("java"))
                    && Files.readString(home.resolve("release")).contains("JAVA_VERSION=\"25");
        } catch (IOException noJavaHere) {
            return false;
        }
    }

    private void useAll(Path javaHome) throws Exception {
        Path settings = Files.writeString(directory.resolve("stores.json"), Json.spaced(sections));
        Path log = directory.resolve("all.log");
        Path ownClasses = Path.of(AllDcsClientsMain.class
                .getProtectionDomain()
                .getCodeSource()
                .getLocation()
                .toURI());
        Process process = new ProcessBuilder(
                        javaHome.resolve("bin").resolve("java").toString(),
                        "-Xmx128m",
                        "-cp",
                        JAR + ":" + ownClasses,
                        AllDcsClientsMain.class.getName(),
                        settings.toString(),
                        directory.resolve("state").toString())
                .redirectErrorStream(true)
                .redirectOutput(log.toFile())
                .start();
        try {
            assertThat(process.waitFor(200, TimeUnit.SECONDS))
                    .as(Files.readString(log))
                    .isTrue();
        } finally {
            process.destroyForcibly();
        }
        String output = Files.readString(log);
        assertThat(process.exitValue()).as(output).isZero();
        assertThat(output.lines()).contains("used jetty");
        assertThat(output).doesNotContain("NoClassDefFoundError", "NoSuchMethodError", "ClassNotFoundException");
        for (String section : sections.keySet()) {
            assertThat(output.lines()).contains("used " + section);
        }
    }
}
