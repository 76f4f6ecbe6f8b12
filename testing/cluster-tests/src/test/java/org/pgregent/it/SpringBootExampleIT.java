package org.pgregent.it;

import static java.nio.charset.StandardCharsets.US_ASCII;
import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.net.InetAddress;
import java.net.Socket;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Callable;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import java.util.regex.Pattern;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.pgregent.dcs.testkit.FreePorts;
import org.pgregent.dcs.testkit.TestedPostgres;
import org.pgregent.dcs.testkit.WaitTimedOut;
import org.pgregent.host.AsUser;
import org.pgregent.host.Jvm;
import org.pgregent.host.LocalProcesses;

/**
 * Builds {@code examples/spring-boot} outside the source tree and runs three instances with its own configuration, on
 * free ports. Spring Boot selects Jetty 12.0, so this also tests the REST API on that version.
 */
@Tag("release")
@Tag("heavy")
@Tag("clients")
@Tag("packaging")
class SpringBootExampleIT {

    private static final String HOST = "127.0.0.1";

    private record Instance(String name, int webPort, int restPort, int postgresPort, Process process, Path log) {}

    private final HttpClient http =
            HttpClient.newBuilder().version(HttpClient.Version.HTTP_1_1).build();
    private final ExecutorService writers = Executors.newCachedThreadPool();
    private final List<Instance> instances = new ArrayList<>();

    /** For each instance, the port of the PostgreSQL server that stored its last note. */
    private final Map<String, String> lastServer = new ConcurrentHashMap<>();

    private volatile boolean writing = true;

    @TempDir
    private Path directory;

    @Test
    void migratesItsSchemaAndWritesThroughSwitchoversWithTomcatAndJetty() throws Exception {
        Files.setPosixFilePermissions(directory, PosixFilePermissions.fromString("rwxrwxrwx"));
        ClusterHarness.run("../../bin/dev/build-examples", "--spring-boot", directory.toString());
        startInstances("tomcat", "jetty", "tomcat");
        assertThat(instances.get(0).log()).content().contains("Tomcat started");
        assertThat(instances.get(1).log()).content().contains("Jetty started");

        List<Future<Integer>> written = instances.stream()
                .map(instance -> writers.submit(() -> write(instance)))
                .toList();
        await("a write on each instance", () -> lastServer.size() == instances.size() || anyDone(written));
        for (Instance requester : instances.subList(0, 2)) {
            await("two streaming standbys", this::allStandbysStream);
            String port = postgresPortOf(send("POST", requester.webPort(), "/switchover"));
            await(
                    "writes on port " + port,
                    () -> lastServer.values().stream().allMatch(port::equals) || anyDone(written));
        }
        writing = false;
        int total = 0;
        for (Future<Integer> count : written) {
            total += count.get();
        }
        assertThat(send("GET", instances.get(0).webPort(), "/notes/count")).isEqualTo(Integer.toString(total));

        for (Instance instance : instances) {
            assertThat(requestWithoutHostHeader(instance)).startsWith("HTTP/1.1 200");
            assertThat(instance.log()).content().doesNotContain("Client environment:", "Server environment:");
        }
        for (Instance instance : instances) {
            instance.process().destroy();
            await("the exit of " + instance.name(), () -> !instance.process().isAlive());
            assertThat(directory.resolve(instance.name() + "/data/postmaster.pid"))
                    .doesNotExist();
        }
    }

    private void startInstances(String... webServers) throws Exception {
        List<String> shared = new ArrayList<>(List.of(
                "--directory=" + directory,
                "--password=secret",
                // The default of 2 s can be too short on a busy machine.
                "--pgregent.regent.drain_timeout=20",
                "--pgregent.postgresql.bin_dir=" + TestedPostgres.binDir()));
        for (int node = 1; node <= webServers.length; node++) {
            shared.add("--pgregent.zookeeper.embedded.servers.%d=%s:%d:%d:%d"
                    .formatted(node, HOST, FreePorts.take(), FreePorts.take(), FreePorts.take()));
        }
        for (String webServer : webServers) {
            instances.add(start(instances.size() + 1, webServer, shared));
        }
        for (Instance instance : instances) {
            await(
                    "the startup of " + instance.name(),
                    () -> !instance.process().isAlive()
                            || Files.readString(instance.log()).contains("Started App"));
            assertThat(instance.log()).content().contains("Started App");
        }
    }

    private Instance start(int node, String webServer, List<String> shared) throws Exception {
        List<Integer> ports = FreePorts.take(3);
        List<String> command = new ArrayList<>(List.of(
                Jvm.java().toString(),
                "-Xmx256m",
                "-XX:+UseSerialGC",
                "-XX:TieredStopAtLevel=1",
                "-jar",
                directory.resolve("notes-" + webServer + ".jar").toString(),
                "--node=" + node,
                "--server.port=" + ports.get(0),
                "--pgregent.restapi.listen=" + HOST + ":" + ports.get(1),
                "--pgregent.postgresql.listen=" + HOST + ":" + ports.get(2)));
        command.addAll(shared);
        Path log = directory.resolve("n" + node + ".log");
        Process process = new ProcessBuilder(
                        AsUser.isRunningAsRoot()
                                ? AsUser.named("postgres").orElseThrow().prefix(command)
                                : command)
                .directory(directory.toFile())
                .redirectErrorStream(true)
                .redirectOutput(log.toFile())
                .start();
        return new Instance("n" + node, ports.get(0), ports.get(1), ports.get(2), process, log);
    }

    /** Writes without retries until the test ends, and returns the number of notes. Any error fails the test. */
    private int write(Instance instance) throws Exception {
        int count = 0;
        while (writing) {
            lastServer.put(instance.name(), send("POST", instance.webPort(), "/notes?text=hello"));
            count++;
            TimeUnit.MILLISECONDS.sleep(20);
        }
        return count;
    }

    private static boolean anyDone(List<Future<Integer>> written) {
        return written.stream().anyMatch(Future::isDone);
    }

    private boolean allStandbysStream() throws Exception {
        String members = send("GET", instances.get(0).restPort(), "/cluster");
        return Pattern.compile("\"streaming\"").matcher(members).results().count() == instances.size() - 1;
    }

    private String postgresPortOf(String name) {
        return instances.stream()
                .filter(instance -> instance.name().equals(name))
                .map(instance -> Integer.toString(instance.postgresPort()))
                .findFirst()
                .orElseThrow();
    }

    private String send(String method, int port, String path) throws Exception {
        HttpRequest request = HttpRequest.newBuilder(URI.create("http://" + HOST + ":" + port + path))
                .method(method, HttpRequest.BodyPublishers.noBody())
                .timeout(ClusterHarness.WAIT_TIMEOUT)
                .build();
        HttpResponse<String> response = http.send(request, HttpResponse.BodyHandlers.ofString());
        assertThat(response.statusCode()).as("%s: %s", request, response.body()).isEqualTo(200);
        return response.body().strip();
    }

    private static String requestWithoutHostHeader(Instance instance) throws IOException {
        try (Socket socket = new Socket(InetAddress.getLoopbackAddress(), instance.restPort())) {
            socket.getOutputStream().write("GET /liveness HTTP/1.1\r\nConnection: close\r\n\r\n".getBytes(US_ASCII));
            return new String(socket.getInputStream().readAllBytes(), US_ASCII);
        }
    }

    private static void await(String what, Callable<Boolean> condition) throws Exception {
        long deadline = System.nanoTime() + ClusterHarness.WAIT_TIMEOUT.toNanos();
        while (!condition.call()) {
            if (System.nanoTime() - deadline > 0) {
                throw new WaitTimedOut("timed out waiting for " + what);
            }
            TimeUnit.MILLISECONDS.sleep(200);
        }
    }

    @AfterEach
    void killProcessesAndPrintLogs() throws Exception {
        writing = false;
        writers.shutdownNow();
        for (Instance instance : instances) {
            instance.process().destroyForcibly().waitFor();
            System.out.println("--- " + instance.name() + "\n" + Files.readString(instance.log()));
        }
        LocalProcesses.of(directory).forEach(ProcessHandle::destroyForcibly);
    }
}
