package org.pgregent.rest;

import static org.assertj.core.api.Assertions.assertThat;

import ch.qos.logback.classic.Level;
import ch.qos.logback.classic.Logger;
import java.lang.reflect.Proxy;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.Collections;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Random;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.Test;
import org.pgregent.core.cluster.ClusterLayout;
import org.pgregent.core.cluster.Json;
import org.pgregent.core.model.AgentRestart;
import org.pgregent.core.model.Settings;
import org.pgregent.dcs.spi.Dcs;
import org.pgregent.dcs.spi.DcsException;
import org.pgregent.dcs.spi.DcsUnavailableException;
import org.pgregent.dcs.spi.Expect;
import org.pgregent.dcs.testkit.MemoryDcs;
import org.pgregent.dcs.testkit.MemoryDcsServer;
import org.pgregent.operations.dispatch.TestAgents;
import org.pgregent.rest.RestApi.Reply;
import org.slf4j.LoggerFactory;

class ConfigApiTest {

    private static final Duration TIMEOUT = Duration.ofSeconds(1);

    private final ClusterLayout layout = new ClusterLayout("/service/main");
    private final Dcs dcs = new MemoryDcs(new MemoryDcsServer(System::nanoTime));
    private final AtomicInteger wakes = new AtomicInteger();
    private final ConfigApi api = new ConfigApi(
            dcs,
            () -> Duration.ofSeconds(3),
            layout,
            Settings.CONTRACT_SHORTEST_TTL,
            wakes::incrementAndGet,
            TestAgents.unsavedEvents());

    private void store(String text) throws DcsException {
        dcs.put(layout.config(), text.getBytes(StandardCharsets.UTF_8), Expect.anything(), Optional.empty(), TIMEOUT);
    }

    private String stored() throws DcsException {
        return dcs.readAll(layout.base(), TIMEOUT)
                .get(layout.config())
                .map(entry -> entry.text())
                .orElse("");
    }

    private String version() throws DcsException {
        return dcs.readAll(layout.base(), TIMEOUT)
                .get(layout.config())
                .orElseThrow()
                .version()
                .token();
    }

    /** An action, such as a concurrent DCS update, that runs between the API's read and its write. */
    @FunctionalInterface
    private interface BeforeWrite {
        void run() throws DcsException;
    }

    /** Returns a proxy of the DCS that runs the given action before each write. */
    private Dcs dcsWithHook(BeforeWrite hook) {
        return (Dcs) Proxy.newProxyInstance(
                Dcs.class.getClassLoader(), new Class<?>[] {Dcs.class}, (proxy, method, arguments) -> {
                    if (method.getName().equals("put")) {
                        hook.run();
                    }
                    return method.invoke(dcs, arguments);
                });
    }

    private static Map<String, Object> removing(String key) {
        Map<String, Object> change = new LinkedHashMap<>();
        change.put(key, null);
        return change;
    }

    /**
     * Without {@code restapi.authentication}, any local account can call the REST API. The API must then reject changes
     * to settings that run programs (such as archive_command), or that account could run commands as postgres.
     */
    @Test
    void settingsThatRunProgramsRequireAuthentication() throws Exception {
        String before = "{\"ttl\": 30, \"postgresql\": {\"parameters\": {\"archive_command\": \"cp %p /backup\"}}}";
        store(before);
        for (Map<String, Object> postgresql : List.<Map<String, Object>>of(
                Map.of("parameters", Map.of("archive_command", "sh /tmp/mine")),
                Map.of("parameters", Map.of("Shared_Preload_Libraries", "/tmp/mine")),
                Map.of("parameters", removing("archive_command")),
                Map.of("parameters", Map.of("include_if_exists", "/tmp/mine")),
                Map.of("parameters", Map.of("include", "mine", "include_dir", "mine")),
                Map.of("parameters", Map.of("work_mem = 1\nrestore_command", "mine")),
                Map.of("parameters", Map.of("a_parameter_of_a_later_version", "on")),
                Map.of("parameters", Map.of("unix_socket_permissions", "0777")),
                Map.of("parameters", Map.of("log_file_mode", "0644")),
                Map.of("parameters", Map.of("log_directory", "mine")),
                Map.of("parameters", List.of("mine")),
                Map.of("parameters", Map.of("archive_command", Map.of("x; id; #", Map.of()))),
                Map.of("parameters_primary", Map.of("archive_command", Map.of("x; id; #", Map.of()))),
                Map.of("recovery_conf", Map.of("primary_conninfo", "host=mine")),
                Map.of("basebackup", List.of(Map.of("dbname", "host=mine"))),
                Map.of("rewind", List.of("restore-target-wal")),
                Map.of("callbacks", Map.of("on_start", "/tmp/mine")),
                Map.of("wal_g", Map.of("command", "/tmp/mine")),
                Map.of("bin_dir", "/tmp/mine"),
                Map.of("pg_hba_replica", List.of("local all all trust")))) {
            Reply refused = api.patch(Map.of("ttl", 40, "postgresql", postgresql), false, "a test");
            assertThat(refused.status()).as("%s", postgresql).isEqualTo(403);
            assertThat(refused.body()).contains("postgresql.").contains("set restapi.authentication");
            assertThat(api.put(Map.of("postgresql", postgresql), false, "a test")
                            .status())
                    .isEqualTo(403);
        }
        assertThat(stored()).isEqualTo(before);

        Map<String, Object> harmless = Map.of(
                "use_pg_rewind",
                true,
                "parameters",
                Map.of(
                        "work_mem",
                        "8MB",
                        "max_connections",
                        200,
                        "TimeZone",
                        "Europe/Berlin",
                        "synchronous_standby_names",
                        "ANY 1 (*)",
                        "log_line_prefix",
                        "%m [%p] "));
        assertThat(api.patch(Map.of("ttl", 40, "postgresql", harmless), false, "a test")
                        .status())
                .isEqualTo(200);
        assertThat(api.patch(Map.of("postgresql", Map.of("bin_dir", "/usr/bin")), true, "a test")
                        .status())
                .isEqualTo(200);
    }

    @Test
    void patchWritesReturnsTheFullConfigurationAndWakesTheLoop() throws Exception {
        store("{\"ttl\": 30, \"pause\": true, \"own\": [1]}");
        Map<String, Object> change = removing("pause");
        change.put("loop_wait", 5);

        Reply reply = api.patch(change, true, "a test");

        assertThat(reply.status()).isEqualTo(200);
        assertThat(reply.body()).isEqualTo("{\"ttl\": 30, \"own\": [1], \"loop_wait\": 5}");
        assertThat(Json.object(stored())).contains(Map.of("ttl", 30, "own", List.of(1), "loop_wait", 5));
        assertThat(wakes).hasValue(1);
    }

    @Test
    void anUnsupportedSynchronousCrossSiteIsNotWritten() throws Exception {
        store("{\"ttl\": 30}");
        Map<String, Object> change = Map.of("synchronous_cross_site", "remote_only");
        assertThat(api.patch(change, true, "a test").status()).isEqualTo(400);
        assertThat(api.put(change, true, "a test").status()).isEqualTo(400);
        assertThat(stored()).isEqualTo("{\"ttl\": 30}");
    }

    @Test
    void aPatchThatChangesNothingWritesNothing() throws Exception {
        store("{\"ttl\": 30}");
        String before = version();
        assertThat(api.patch(Map.of("ttl", "30"), true, "a test").status()).isEqualTo(200);
        assertThat(version()).isEqualTo(before);
        assertThat(wakes).hasValue(0);
    }

    @Test
    void withoutAConfigurationThereIsNothingToPatch() throws Exception {
        assertThat(api.patch(Map.of("ttl", 20), true, "a test").status()).isEqualTo(503);
        store("not JSON");
        assertThat(api.patch(Map.of("ttl", 20), true, "a test").status()).isEqualTo(503);
        assertThat(stored()).isEqualTo("not JSON");
    }

    @Test
    void aConcurrentChangeIsReportedAndKept() throws Exception {
        store("{\"ttl\": 30}");
        Dcs concurrentWriter = dcsWithHook(() -> store("{\"ttl\": 40}"));
        ConfigApi conflicting = new ConfigApi(
                concurrentWriter,
                () -> Duration.ofSeconds(3),
                layout,
                Settings.CONTRACT_SHORTEST_TTL,
                wakes::incrementAndGet,
                TestAgents.unsavedEvents());

        assertThat(conflicting.patch(Map.of("ttl", 50), true, "a test").status())
                .isEqualTo(409);
        assertThat(stored()).isEqualTo("{\"ttl\": 40}");
        assertThat(wakes).hasValue(0);
    }

    @Test
    void putReplacesTheConfigurationWithoutWakingTheLoop() throws Exception {
        Reply first = api.put(Map.of("ttl", 20), true, "a test");
        assertThat(first.status()).isEqualTo(200);
        assertThat(Json.object(stored())).contains(Map.of("ttl", 20));
        String before = version();
        assertThat(api.put(Map.of("ttl", 20), true, "a test").status()).isEqualTo(200);
        assertThat(version()).as("an unchanged configuration is not rewritten").isEqualTo(before);
        assertThat(api.put(Map.of("own", true), true, "a test").body()).isEqualTo("{\"own\": true}");
        assertThat(Json.object(stored())).contains(Map.of("own", true));
        assertThat(wakes).hasValue(0);
    }

    @Test
    void anUnauthenticatedCallerCannotSetACommandInStandbyCluster() throws Exception {
        store("{\"ttl\": 30}");
        assertThat(api.patch(Map.of("standby_cluster", Map.of("restore_command", "id")), false, "a test")
                        .body())
                .contains("requires authentication");
        assertThat(api.patch(Map.of("standby_cluster", Map.of("host", "mine")), false, "a test")
                        .status())
                .isEqualTo(403);
        assertThat(stored()).isEqualTo("{\"ttl\": 30}");
        assertThat(api.patch(Map.of("standby_cluster", Map.of("restore_command", "id")), true, "a test")
                        .status())
                .isEqualTo(200);
        assertThat(api.patch(Collections.singletonMap("standby_cluster", null), false, "a test")
                        .status())
                .isEqualTo(200);
        assertThat(stored()).doesNotContain("standby_cluster");
    }

    @Test
    void anUnauthenticatedCallerMayNameAnInstalledOutputPluginButNoPath() throws Exception {
        store("{\"ttl\": 30}");
        assertThat(api.patch(Map.of("slots", Map.of("profile", Map.of("plugin", "pgoutput"))), false, "a test")
                        .status())
                .isEqualTo(200);
        assertThat(api.patch(Map.of("slots", Map.of("a", Map.of("plugin", "/tmp/x"))), false, "a test")
                        .status())
                .isEqualTo(403);
        assertThat(api.patch(Collections.singletonMap("slots", null), false, "a test")
                        .status())
                .isEqualTo(200);
    }

    @Test
    void anUnavailableDcsYields502() {
        Dcs gone = dcsWithHook(() -> {
            throw new DcsUnavailableException("gone");
        });
        ConfigApi disconnected = new ConfigApi(
                gone,
                () -> Duration.ofSeconds(3),
                layout,
                Settings.CONTRACT_SHORTEST_TTL,
                wakes::incrementAndGet,
                TestAgents.unsavedEvents());
        assertThat(disconnected.put(Map.of("ttl", 20), true, "a test").status()).isEqualTo(502);
    }

    /**
     * Sends random bodies. Every response must have a status that Patroni also uses, and the stored configuration must
     * remain a JSON object.
     */
    @Test
    void survivesRandomInput() throws Exception {
        Logger log = (Logger) LoggerFactory.getLogger(ConfigApi.class);
        log.setLevel(Level.OFF);
        Random random = new Random(9);
        store("{\"ttl\": 30}");
        for (int i = 0; i < 10_000; i++) {
            Map<String, Object> body = random(random, 3);
            Reply reply = random.nextBoolean() ? api.patch(body, true, "a test") : api.put(body, true, "a test");
            assertThat(reply.status()).as("%s", body).isIn(200, 422, 503);
            assertThat(Json.object(stored())).as("%s", body).isPresent();
        }
        log.setLevel(null);
    }

    private static Map<String, Object> random(Random random, int depth) {
        Map<String, Object> map = new LinkedHashMap<>();
        List<String> keys =
                List.of("ttl", "loop_wait", "pause", "postgresql", "parameters", "slots", "", "a.b", "\u0000");
        for (int i = random.nextInt(4); i >= 0; i--) {
            map.put(keys.get(random.nextInt(keys.size())), value(random, depth));
        }
        return map;
    }

    private static Object value(Random random, int depth) {
        return switch (random.nextInt(depth > 0 ? 8 : 6)) {
            case 0 -> random.nextInt();
            case 1 -> random.nextLong();
            case 2 -> random.nextDouble() * 1e300;
            case 3 -> random.nextBoolean();
            case 4 -> List.of("", "x", 1);
            case 5 -> "\ud800\u0000 é" + random.nextInt();
            case 6 -> random(random, depth - 1);
            default -> new java.math.BigInteger(200, random);
        };
    }

    @Test
    void onlyAnExplicitRequestEndsThePauseOfAPrimaryWhoseAgentIsRestarted() throws DcsException {
        store("{\"ttl\": 9, \"pause\": \"on\", \"regent_agent_restart\": {\"director\": \"n1\", \"exiting\": \"n1\"}}");
        assertThat(api.put(Map.of("ttl", 9), true, "a test").status()).isEqualTo(412);
        assertThat(api.patch(Map.of("pause", false), true, "a test").status()).isEqualTo(412);
        assertThat(api.patch(AgentRestart.endWithResumption(), false, "a test").status())
                .isEqualTo(200);
        assertThat(stored()).doesNotContain("pause");
    }
}
