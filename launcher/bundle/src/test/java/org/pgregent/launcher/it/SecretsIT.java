package org.pgregent.launcher.it;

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
import org.pgregent.launcher.Jvm;
import org.pgregent.launcher.demo.DemoNode;

/**
 * Gives every secret of the configuration its own value. After a cluster's life none of them may be found where another user
 * could read it: in logs, command lines and environments of processes, world-readable files, REST answers, and the program's
 * output.
 */
@Tag("long")
@Timeout(900)
class SecretsIT {

    /**
     * {@code replication.sslpassword} is missing on purpose. It is part of primary_conninfo, and PostgreSQL logs that when it
     * changes (docs/contract.md).
     */
    private static final List<String> PLACES = List.of(
            "postgresql.authentication.superuser.sslpassword",
            "postgresql.authentication.replication.password",
            "postgresql.authentication.rewind.password",
            "postgresql.authentication.rewind.sslpassword",
            "restapi.authentication.password",
            "ctl.authentication.password",
            "ctl.keyfile_password",
            "zookeeper.embedded.secret",
            "zookeeper.key_password");

    private static final String NOBODY = "127.0.0.1:1";

    private static final List<Store> STORES = List.of(
            new Store("etcd3", Map.of("hosts", NOBODY, "username", "somebody"), List.of("password")),
            new Store("consul", Map.of("host", NOBODY), List.of("token", "key_password")),
            new Store("zookeeper", Map.of("hosts", NOBODY), List.of("auth_data.somebody", "key_password")));

    /** @param secrets the paths of further keys in its section that get a secret */
    private record Store(String section, Map<String, Object> settings, List<String> secrets) {}

    /** Log lines that monitoring tools search for. */
    private static final List<String> LOOKED_FOR = List.of(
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

    /** The command lines and environments that were seen. */
    private final Set<String> processes = new ConcurrentSkipListSet<>();

    /** Secrets that were found in a wrong place, with that place. */
    private final Set<String> found = new ConcurrentSkipListSet<>();

    private void look(String place, String text) {
        secrets.forEach((name, secret) -> {
            if (text.contains(secret)) {
                found.add(name + " in " + place);
            }
        });
    }

    private void plant(ClusterHarness harness) throws IOException {
        PLACES.forEach(place -> secrets.put(place, "planted-" + UUID.randomUUID()));
        secrets.put(
                "postgresql.authentication.superuser.password",
                harness.cluster().password());
        for (DemoNode node : harness.nodes()) {
            harness.edit(node, config -> {
                PLACES.forEach(place -> put(config, place, secrets.get(place)));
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
        try (ClusterHarness harness = ClusterHarness.create("secrets", 3, ClusterHarness.STEADY)) {
            plant(harness);
            Thread watcher = watcher();
            harness.started();
            live(harness);
            harness.nodes().forEach(node -> printed(node));
            said(harness.nodes().get(0));
            StringBuilder logs = new StringBuilder();
            for (DemoNode node : harness.nodes()) {
                assertThat(harness.terminate(node)).isZero();
                logs.append(harness.logOf(node));
            }
            end(watcher);
            assertThat(processes)
                    .as("processes that were looked at")
                    .anyMatch(text -> text.contains("pg_rewind"))
                    .anyMatch(text -> text.contains("org.pgregent.launcher.Main"));
            files(harness.cluster().folder());
            assertThat(logs).as("logs that were looked at").contains(LOOKED_FOR);
            assertThat(found).isEmpty();
        }
    }

    @Test
    void credentialsOfAnUnreachableStoreAreNotShown() throws Exception {
        for (Store store : STORES) {
            try (ClusterHarness harness =
                    ClusterHarness.create("secrets-" + store.section(), 1, ClusterHarness.STEADY)) {
                DemoNode node = harness.nodes().get(0);
                harness.edit(node, config -> {
                    config.remove("zookeeper");
                    config.put(store.section(), store.settings());
                    for (String key : store.secrets()) {
                        String place = store.section() + "." + key;
                        secrets.put(place, "planted-" + UUID.randomUUID());
                        put(config, place, secrets.get(place));
                    }
                    put(config, "log.level", "DEBUG");
                    return config;
                });
                Thread watcher = watcher();
                harness.start(node);
                harness.awaitInLog(node, "waiting on ");
                printed(node);
                said(node);
                harness.cluster().signalAgent(node, "TERM");
                harness.await("the end", () -> !harness.cluster()
                        .agent(node)
                        .map(Process::isAlive)
                        .orElse(false));
                end(watcher);
                files(harness.cluster().folder());
            }
        }
        assertThat(found).isEmpty();
    }

    private Thread watcher() {
        Thread watcher = new Thread(this::watchProcesses, "watches processes");
        watcher.setDaemon(true);
        watcher.start();
        return watcher;
    }

    private static void end(Thread watcher) throws InterruptedException {
        assertThat(watcher.isAlive())
                .as("processes were looked at all the time")
                .isTrue();
        watcher.interrupt();
        watcher.join();
    }

    /** Checks the output of {@code regentctl}, whether the store answers or not. */
    private void said(DemoNode node) throws IOException, InterruptedException {
        for (String command : List.of("list", "show-config", "dsn", "explain")) {
            CtlProgram.Ran ran = CtlProgram.byStore(node, "", command);
            assertThat(ran.stdout() + ran.stderr()).as(command).isNotEmpty();
            look("what regentctl " + command + " says", ran.stdout() + ran.stderr());
        }
    }

    private void live(ClusterHarness harness) throws Exception {
        DemoNode first = harness.leader();
        DemoNode second = harness.nodesBut(first).get(0);
        String order = "{\"leader\": \"%s\", \"candidate\": \"%s\"}".formatted(first.name(), second.name());
        assertThat(SwitchoverIT.handOver(harness, () -> ask(first, "POST", "/switchover", order)))
                .startsWith("200 ");
        harness.awaitWhole();
        answers(harness);
        // This node gets WAL that no standby has, so it has to run pg_rewind when it comes back.
        for (DemoNode standby : harness.nodesBut(second)) {
            SyncSteps.holdBackWal(harness, second, standby);
        }
        harness.execute(second, "CREATE TABLE diverged ()");
        harness.killAgentAndPostgres(second);
        harness.awaitLeaderOtherThan(second);
        harness.start(second);
        harness.awaitWhole();
        harness.edit(first, config -> {
            put(config, "tags.rack", "r1");
            put(config, "postgresql.parameters.work_mem", "7MB");
            return config;
        });
        harness.cluster().signalAgent(first, "HUP");
        harness.await("the configuration read again", () -> harness.logOf(first).contains("in force now"));
        // The message about a refused value must name the key and must not quote the value.
        harness.edit(first, config -> {
            put(config, "restapi.authentication", secrets.get("restapi.authentication.password"));
            return config;
        });
        harness.cluster().signalAgent(first, "HUP");
        harness.await("the refusal", () -> harness.logOf(first).contains("is refused"));
        harness.edit(first, config -> {
            put(config, "restapi.authentication", Map.of());
            put(config, "restapi.authentication.username", USER);
            put(config, "restapi.authentication.password", secrets.get("restapi.authentication.password"));
            return config;
        });
        answers(harness);
    }

    private void answers(ClusterHarness harness) throws IOException, InterruptedException {
        for (DemoNode node : harness.nodes()) {
            for (String path :
                    List.of("/patroni", "/cluster", "/config", "/history", "/metrics", "/regent/explain", "/else")) {
                look("the answer to " + path, ask(node, "GET", path, ""));
            }
        }
        look("a refusal", ask(harness.nodes().get(0), "PATCH", "/config", "{\"ttl\": \"x\"}"));
    }

    private String ask(DemoNode node, String method, String path, String body)
            throws IOException, InterruptedException {
        String login = USER + ":" + secrets.get("restapi.authentication.password");
        HttpRequest request = HttpRequest.newBuilder(URI.create(node.url(path)))
                .header(
                        "Authorization",
                        "Basic " + Base64.getEncoder().encodeToString(login.getBytes(StandardCharsets.UTF_8)))
                .method(method, BodyPublishers.ofString(body))
                .build();
        var response = HttpClient.newHttpClient().send(request, BodyHandlers.ofString());
        return response.statusCode() + " " + response.body()
                + response.headers().map();
    }

    /** Checks what the program prints when it is asked for its configuration. */
    private void printed(DemoNode node) {
        for (List<String> question : List.of(
                List.of("--print-effective-config"), List.of("--validate-config", "--ignore-listen-port", "--print"))) {
            List<String> arguments = new ArrayList<>(question);
            arguments.add(node.configFile().toString());
            try {
                Process program = new ProcessBuilder(
                                Jvm.command(Program.jar().toString(), arguments.toArray(String[]::new)))
                        .redirectErrorStream(true)
                        .start();
                String said = new String(program.getInputStream().readAllBytes(), StandardCharsets.UTF_8);
                assertThat(said).contains("scope: demo");
                look("what " + question.get(0) + " prints", said);
            } catch (IOException e) {
                throw new UncheckedIOException(e);
            }
        }
    }

    /** Looks at the processes all the time, because some live for a moment only. */
    private void watchProcesses() {
        Path proc = Path.of("/proc");
        try {
            while (!Thread.interrupted()) {
                try (Stream<Path> all = Files.list(proc)) {
                    all.filter(process -> Character.isDigit(
                                    process.getFileName().toString().charAt(0)))
                            .forEach(process -> {
                                for (String file : List.of("cmdline", "environ")) {
                                    String text = readable(process.resolve(file));
                                    if (processes.add(text)) {
                                        look("a process's " + file, text);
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

    private static String readable(Path file) {
        try {
            return new String(Files.readAllBytes(file), StandardCharsets.ISO_8859_1);
        } catch (IOException goneOrNotOurs) {
            return "";
        }
    }

    /** Searches all logs, and all files that every user may read. Guards that end meanwhile delete some of their files. */
    private void files(Path folder) throws IOException {
        Files.walkFileTree(folder, new SimpleFileVisitor<>() {
            @Override
            public FileVisitResult visitFile(Path file, BasicFileAttributes attributes) throws IOException {
                if (attributes.isRegularFile() && (file.toString().endsWith(".log") || isOpen(file))) {
                    look(folder.relativize(file).toString(), readable(file));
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

    private static boolean isOpen(Path file) throws IOException {
        try {
            return !file.toString().endsWith(".jar")
                    && Files.getPosixFilePermissions(file).contains(PosixFilePermission.OTHERS_READ);
        } catch (NoSuchFileException gone) {
            return false;
        }
    }
}
