package org.pgregent.it;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpRequest.BodyPublishers;
import java.net.http.HttpResponse.BodyHandlers;
import java.nio.charset.StandardCharsets;
import java.nio.file.FileVisitResult;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.nio.file.SimpleFileVisitor;
import java.nio.file.attribute.BasicFileAttributes;
import java.nio.file.attribute.PosixFilePermission;
import java.util.ArrayList;
import java.util.Base64;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.UUID;
import java.util.concurrent.ConcurrentSkipListSet;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.pgregent.host.Jvm;
import org.pgregent.launcher.demo.DemoNode;

/**
 * Gives every secret in the configuration a unique value, exercises a cluster, and asserts that no value appears where
 * another user could read it: in logs, process command lines and environments, world-readable files, REST responses, or
 * command output.
 */
@Tag("config")
@Tag("process")
@Timeout(900)
class SecretsIT {

    /**
     * The configuration keys that the test sets to unique secret values, which must never appear in any output.
     * {@code replication.sslpassword} is deliberately omitted: it is part of primary_conninfo, which PostgreSQL logs
     * when it changes (see docs/agent.md).
     */
    private static final List<String> SECRET_KEYS = List.of(
            "postgresql.authentication.superuser.sslpassword",
            "postgresql.authentication.replication.password",
            "postgresql.authentication.rewind.password",
            "postgresql.authentication.rewind.sslpassword",
            "restapi.authentication.password",
            "ctl.authentication.password",
            "ctl.keyfile_password",
            "zookeeper.embedded.secret",
            "zookeeper.key_password");

    private static final String UNREACHABLE_ADDRESS = "127.0.0.1:1";

    private static final List<DcsCase> DCS_CASES = List.of(
            new DcsCase("etcd3", Map.of("hosts", UNREACHABLE_ADDRESS, "username", "somebody"), List.of("password")),
            new DcsCase("consul", Map.of("host", UNREACHABLE_ADDRESS), List.of("token", "key_password")),
            new DcsCase(
                    "zookeeper", Map.of("hosts", UNREACHABLE_ADDRESS), List.of("auth_data.somebody", "key_password")));

    /**
     * The configuration of one DCS type whose credentials must not leak.
     *
     * @param secrets the keys, relative to this DCS's configuration section, that get a secret value
     */
    private record DcsCase(String section, Map<String, Object> settings, List<String> secrets) {}

    /**
     * Fragments of log lines that monitoring tools search for. The agents' logs must contain all of them at the end of
     * the test.
     */
    private static final List<String> EXPECTED_LOG_LINES = List.of(
            "Lock owner: ",
            "no action. I am (",
            "initialized a new cluster",
            "postmaster pid=",
            "establishing a new patroni heartbeat connection to postgres",
            "replica has been created using ",
            "bootstrapped from ",
            "received switchover request with leader=",
            "Leader key released",
            "Got response from ",
            "promoted self to leader",
            "running pg_rewind from ",
            "pg_rewind exit code=",
            "API thread: ");

    private static final String USER = "operator";

    private final Map<String, String> secrets = new TreeMap<>();

    /** All process command lines and environments observed so far. */
    private final Set<String> processes = new ConcurrentSkipListSet<>();

    /** The leaks found so far, each as the secret's key and the place where it appeared. */
    private final Set<String> leaks = new ConcurrentSkipListSet<>();

    private void scan(String place, String text) {
        secrets.forEach((name, secret) -> {
            if (text.contains(secret)) {
                leaks.add(name + " in " + place);
            }
        });
    }

    private void plant(ClusterHarness harness) throws IOException {
        SECRET_KEYS.forEach(place -> secrets.put(place, "planted-" + UUID.randomUUID()));
        secrets.put(
                "postgresql.authentication.superuser.password",
                harness.cluster().password());
        for (DemoNode node : harness.nodes()) {
            harness.edit(node, config -> {
                SECRET_KEYS.forEach(place -> put(config, place, secrets.get(place)));
                put(config, "postgresql.authentication.rewind.username", "rewinder");
                put(config, "restapi.authentication.username", USER);
                put(config, "ctl.authentication.username", USER);
                put(config, "log.level", "DEBUG");
                return config;
            });
        }
    }

    @SuppressWarnings("unchecked")
    private static void put(Map<String, Object> config, String path, Object value) {
        Map<String, Object> at = config;
        String[] parts = path.split("\\.");
        for (int i = 0; i < parts.length - 1; i++) {
            Map<String, Object> below = new LinkedHashMap<>((Map<String, Object>) at.getOrDefault(parts[i], Map.of()));
            at.put(parts[i], below);
            at = below;
        }
        at.put(parts[parts.length - 1], value);
    }

    @Test
    void noSecretIsReadableByOtherUsers() throws Exception {
        try (ClusterHarness harness = ClusterHarness.create("secrets", 3, ClusterHarness.SHORT_TTL)) {
            plant(harness);
            Thread watcher = watcher();
            harness.started();
            exerciseCluster(harness);
            harness.nodes().forEach(node -> scanPrintedConfiguration(node));
            scanCtlOutput(harness.nodes().get(0));
            StringBuilder logs = new StringBuilder();
            for (DemoNode node : harness.nodes()) {
                assertThat(harness.terminate(node)).isZero();
                logs.append(harness.logOf(node));
            }
            stopWatcher(watcher);
            assertThat(processes)
                    .as("scanned processes")
                    .anyMatch(text -> text.contains("pg_rewind"))
                    .anyMatch(text -> text.contains("org.pgregent.launcher.Main"));
            scanFiles(harness.cluster().directory());
            assertThat(logs).as("scanned logs").contains(EXPECTED_LOG_LINES);
            assertThat(leaks).isEmpty();
        }
    }

    @Test
    void credentialsOfAnUnreachableDcsAreNotShown() throws Exception {
        for (DcsCase dcsCase : DCS_CASES) {
            try (ClusterHarness harness =
                    ClusterHarness.create("secrets-" + dcsCase.section(), 1, ClusterHarness.SHORT_TTL)) {
                DemoNode node = harness.nodes().get(0);
                harness.edit(node, config -> {
                    config.remove("zookeeper");
                    config.put(dcsCase.section(), dcsCase.settings());
                    for (String key : dcsCase.secrets()) {
                        String place = dcsCase.section() + "." + key;
                        secrets.put(place, "planted-" + UUID.randomUUID());
                        put(config, place, secrets.get(place));
                    }
                    put(config, "log.level", "DEBUG");
                    return config;
                });
                Thread watcher = watcher();
                harness.start(node);
                harness.awaitInLog(node, "waiting on ");
                scanPrintedConfiguration(node);
                scanCtlOutput(node);
                harness.signalAgent(node, "TERM");
                harness.await("the agent to exit", () -> !harness.cluster()
                        .agent(node)
                        .map(Process::isAlive)
                        .orElse(false));
                stopWatcher(watcher);
                scanFiles(harness.cluster().directory());
            }
        }
        assertThat(leaks).isEmpty();
    }

    private Thread watcher() {
        Thread watcher = new Thread(this::watchProcesses, "watches processes");
        watcher.setDaemon(true);
        watcher.start();
        return watcher;
    }

    private static void stopWatcher(Thread watcher) throws InterruptedException {
        assertThat(watcher.isAlive())
                .as("the process scanner ran until the end")
                .isTrue();
        watcher.interrupt();
        watcher.join();
    }

    /** Scans the output of {@code regentctl} for secrets. The commands may fail if the DCS is unreachable. */
    private void scanCtlOutput(DemoNode node) throws IOException, InterruptedException {
        for (String command : List.of("list", "show-config", "dsn", "explain")) {
            CtlProgram.Result result = CtlProgram.viaDcs(node, "", command);
            assertThat(result.stdout() + result.stderr()).as(command).isNotEmpty();
            scan("the output of regentctl " + command, result.stdout() + result.stderr());
        }
    }

    private void exerciseCluster(ClusterHarness harness) throws Exception {
        DemoNode first = harness.leader();
        DemoNode second = harness.nodesExcept(first).get(0);
        String body = "{\"leader\": \"%s\", \"candidate\": \"%s\"}".formatted(first.name(), second.name());
        assertThat(SwitchoverIT.requestHandover(harness, () -> sendRequest(first, "POST", "/switchover", body)))
                .startsWith("200 ");
        harness.awaitAllStreaming();
        scanRestResponses(harness);
        // Make the leader write WAL that no standby receives, so that it has to run pg_rewind when it rejoins.
        for (DemoNode standby : harness.nodesExcept(second)) {
            SyncSteps.holdBackWal(harness, second, standby);
        }
        harness.execute(second, "CREATE TABLE diverged ()");
        harness.killAgentAndPostgres(second);
        harness.awaitLeaderOtherThan(second);
        harness.start(second);
        harness.awaitAllStreaming();
        harness.edit(first, config -> {
            put(config, "tags.rack", "r1");
            put(config, "postgresql.parameters.work_mem", "7MB");
            return config;
        });
        harness.signalAgent(first, "HUP");
        harness.await(
                "the configuration reload", () -> harness.logOf(first).contains("changed settings now in effect"));
        // Put the password where a mapping is expected and reload. The resulting error must name the key without
        // quoting the invalid value, because that would leak the password.
        harness.edit(first, config -> {
            put(config, "restapi.authentication", secrets.get("restapi.authentication.password"));
            return config;
        });
        harness.signalAgent(first, "HUP");
        harness.await("the reload to fail", () -> harness.logOf(first).contains("Configuration reload failed"));
        harness.edit(first, config -> {
            put(config, "restapi.authentication", Map.of());
            put(config, "restapi.authentication.username", USER);
            put(config, "restapi.authentication.password", secrets.get("restapi.authentication.password"));
            return config;
        });
        scanRestResponses(harness);
    }

    private void scanRestResponses(ClusterHarness harness) throws IOException, InterruptedException {
        for (DemoNode node : harness.nodes()) {
            for (String path :
                    List.of("/patroni", "/cluster", "/config", "/history", "/metrics", "/regent/explain", "/else")) {
                scan("the response to " + path, sendRequest(node, "GET", path, ""));
            }
        }
        scan("an error response", sendRequest(harness.nodes().get(0), "PATCH", "/config", "{\"ttl\": \"x\"}"));
    }

    private String sendRequest(DemoNode node, String method, String path, String body)
            throws IOException, InterruptedException {
        String credentials = USER + ":" + secrets.get("restapi.authentication.password");
        HttpRequest request = HttpRequest.newBuilder(URI.create(node.url(path)))
                .header(
                        "Authorization",
                        "Basic " + Base64.getEncoder().encodeToString(credentials.getBytes(StandardCharsets.UTF_8)))
                .method(method, BodyPublishers.ofString(body))
                .build();
        var response = HttpClient.newHttpClient().send(request, BodyHandlers.ofString());
        return response.statusCode() + " " + response.body()
                + response.headers().map();
    }

    /** Scans the output of {@code --print-effective-config} and {@code --validate-config --print} for secrets. */
    private void scanPrintedConfiguration(DemoNode node) {
        for (List<String> options : List.of(
                List.of("--print-effective-config"), List.of("--validate-config", "--ignore-listen-port", "--print"))) {
            List<String> arguments = new ArrayList<>(options);
            arguments.add(node.configFile().toString());
            try {
                Process program = new ProcessBuilder(
                                Jvm.command(BuildArtifacts.jar().toString(), arguments.toArray(String[]::new)))
                        .redirectErrorStream(true)
                        .start();
                String output = new String(program.getInputStream().readAllBytes(), StandardCharsets.UTF_8);
                assertThat(output).contains("scope: demo");
                scan("the output of " + options.get(0), output);
            } catch (IOException e) {
                throw new UncheckedIOException(e);
            }
        }
    }

    /** Continuously scans the command lines and environments of all processes, because some are very short-lived. */
    private void watchProcesses() {
        Path proc = Path.of("/proc");
        try {
            while (!Thread.interrupted()) {
                try (Stream<Path> all = Files.list(proc)) {
                    all.filter(process -> Character.isDigit(
                                    process.getFileName().toString().charAt(0)))
                            .forEach(process -> {
                                for (String file : List.of("cmdline", "environ")) {
                                    String text = readOrEmpty(process.resolve(file));
                                    if (processes.add(text)) {
                                        scan("a process's " + file, text);
                                    }
                                }
                            });
                }
                Thread.sleep(20);
            }
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        } catch (InterruptedException done) {
            Thread.currentThread().interrupt();
        }
    }

    private static String readOrEmpty(Path file) {
        try {
            return new String(Files.readAllBytes(file), StandardCharsets.ISO_8859_1);
        } catch (IOException goneOrNotOurs) {
            return "";
        }
    }

    /**
     * Scans all logs and all world-readable files for secrets. Files that vanish during the scan are skipped, because a
     * guard process deletes its files when it exits.
     */
    private void scanFiles(Path directory) throws IOException {
        Files.walkFileTree(directory, new SimpleFileVisitor<>() {
            @Override
            public FileVisitResult visitFile(Path file, BasicFileAttributes attributes) throws IOException {
                if (attributes.isRegularFile() && (file.toString().endsWith(".log") || isWorldReadable(file))) {
                    scan(directory.relativize(file).toString(), readOrEmpty(file));
                }
                return FileVisitResult.CONTINUE;
            }

            @Override
            public FileVisitResult visitFileFailed(Path file, IOException failure) throws IOException {
                if (failure instanceof NoSuchFileException) {
                    return FileVisitResult.CONTINUE;
                }
                throw failure;
            }
        });
    }

    private static boolean isWorldReadable(Path file) throws IOException {
        try {
            return !file.toString().endsWith(".jar")
                    && Files.getPosixFilePermissions(file).contains(PosixFilePermission.OTHERS_READ);
        } catch (NoSuchFileException gone) {
            return false;
        }
    }
}
