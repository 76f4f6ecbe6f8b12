package org.pgregent.launcher.log;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;
import org.pgregent.config.LogConfig;
import org.pgregent.config.schema.ConfigException;
import org.pgregent.config.schema.Document;
import org.pgregent.config.schema.Section;
import org.pgregent.config.source.EnvironmentVariables;
import org.pgregent.config.source.YamlDocument;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import org.slf4j.MarkerFactory;
import org.slf4j.bridge.SLF4JBridgeHandler;

/** Tests the {@code log} section of the configuration by applying it and reading the resulting log file. */
class ProgramLogTest {

    private static final Logger OURS = LoggerFactory.getLogger("org.pgregent.core.agent.Agent");

    @TempDir
    private Path directory;

    @BeforeAll
    static void startLogging() {
        ProgramLog.start();
    }

    @AfterAll
    static void uninstallJulBridge() {
        SLF4JBridgeHandler.uninstall();
    }

    private static LogConfig config(String yaml) throws ConfigException, YamlDocument.Malformed {
        List<String> problems = new ArrayList<>();
        Object read = YamlDocument.read(yaml);
        LogConfig config = LogConfig.read(new Section("log", Section.strings((Map<?, ?>) read), problems));
        if (!problems.isEmpty()) {
            throw new ConfigException(problems);
        }
        return config;
    }

    /** Applies the given log settings, runs {@code work}, and returns the lines of the log file. */
    private List<String> logged(String yaml, Runnable work) throws Exception {
        ProgramLog log = ProgramLog.instance();
        log.apply(config("{dir: '" + directory + "', " + yaml + "}"));
        work.run();
        assertThat(log.flush()).isTrue();
        return Files.readAllLines(file());
    }

    private Path file() {
        return directory.resolve("patroni.log");
    }

    @Test
    void linesHavePatronisFormatAndObeyTheLevel() throws Exception {
        assertThat(logged("level: INFO", () -> {
                    OURS.debug("not this");
                    OURS.warn("{} of {}", 1, 2);
                }))
                .singleElement()
                .asString()
                .matches("\\d{4}-\\d\\d-\\d\\d \\d\\d:\\d\\d:\\d\\d,\\d{3} WARNING: 1 of 2");
    }

    @ParameterizedTest
    @CsvSource(delimiter = '|', textBlock = """
        '%(levelname)-8s|%(message)s'                 | 'ERROR   |x'
        '%(levelno)d %(levelname).3s %(message)5s'    | '40 ERR     x'
        '100%% %(message)s'                           | '100% x'
        '%(name)s %(module)s %(filename)s %(funcName)s' | 'org.pgregent.core.agent.Agent ProgramLogTest ProgramLogTest.java say'
        '%(threadName)s %(processName)s'              | 'main MainProcess'
        """)
    void supportsPythonFormatStrings(String format, String line) throws Exception {
        assertThat(logged("format: '" + format.replace("'", "''") + "'", ProgramLogTest::say))
                .containsExactly(line);
    }

    @Test
    void aStartErrorIsLoggedAsCritical() throws Exception {
        assertThat(logged(
                        "format: '%(levelno)d %(levelname)s: %(message)s'",
                        () -> OURS.atError()
                                .addMarker(MarkerFactory.getMarker("critical"))
                                .log("x")))
                .containsExactly("50 CRITICAL: x");
    }

    private static void say() {
        OURS.error("x");
    }

    @Test
    void dateformatIsAStrftimePattern() throws Exception {
        assertThat(logged(
                        "format: '%(asctime)s %(msecs)03d %(created)f', dateformat: '%d/%b/%Y:%H:%M:%S %z [%%]'",
                        () -> OURS.info("x")))
                .singleElement()
                .asString()
                .matches("\\d\\d/[A-Z][a-z]{2}/\\d{4}:\\d\\d:\\d\\d:\\d\\d [+-]\\d{4} \\[%] \\d{3} \\d{10}\\.\\d{6}");
    }

    @ParameterizedTest
    @ValueSource(strings = {"'%(mesage)s'", "'%(message)x'", "'%message'", "[message]"})
    void rejectsAnInvalidFormat(String format) {
        assertThatThrownBy(() -> config("{format: " + format + "}"))
                .isInstanceOf(ConfigException.class)
                .hasMessageContaining("log.format");
    }

    @Test
    void jsonHasTheConfiguredRenamedAndStaticFields() throws Exception {
        String yaml = "type: json, format: [message, name, {levelname: severity}], static_fields: {app: pg, n: 1}";
        assertThat(logged(yaml, () -> OURS.info("say \"x\"")))
                .containsExactly("{\"message\": \"say \\\"x\\\"\", \"name\": \"org.pgregent.core.agent.Agent\","
                        + " \"severity\": \"INFO\", \"app\": \"pg\", \"n\": 1}");
        Files.delete(file());
        assertThat(logged("type: json", () -> OURS.info("x")))
                .singleElement()
                .asString()
                .matches("\\{\"asctime\": \"[^\"]*\", \"levelname\": \"INFO\", \"message\": \"x\"}");
    }

    @Test
    void tracebackLevelControlsStackTraces() throws Exception {
        Runnable failure = () -> OURS.error("it failed", new IOException("no room"));
        assertThat(logged("format: '%(message)s'", failure))
                .startsWith("it failed", "java.io.IOException: no room")
                .hasSizeGreaterThan(5);
        Files.delete(file());
        assertThat(logged("format: '%(message)s', traceback_level: DEBUG", failure))
                .containsExactly("it failed, DETAIL: 'no room'");
        Files.delete(file());
        assertThat(logged("format: '%(message)s', traceback_level: DEBUG, level: DEBUG", failure))
                .hasSizeGreaterThan(5);
    }

    @Test
    void rotatesFullFilesAndKeepsFileNumOfThem() throws Exception {
        List<String> last = logged(
                "format: '%(message)s', file_size: 10, file_num: 2, mode: 0640",
                () -> {
                    for (int i = 0; i < 9; i++) {
                        OURS.info("line" + i);
                    }
                });
        assertThat(last).containsExactly("line8");
        assertThat(Files.readAllLines(directory.resolve("patroni.log.2"))).containsExactly("line6");
        try (var files = Files.list(directory)) {
            assertThat(files.map(file -> file.getFileName().toString()))
                    .containsExactlyInAnyOrder("patroni.log", "patroni.log.1", "patroni.log.2");
        }
        assertThat(PosixFilePermissions.toString(Files.getPosixFilePermissions(file())))
                .isEqualTo("rw-r-----");
    }

    @Test
    void reopensTheFileAfterItWasMoved() throws Exception {
        ProgramLog log = ProgramLog.instance();
        log.apply(config("{dir: '" + directory + "', format: '%(message)s'}"));
        OURS.info("before");
        Files.move(file(), directory.resolve("old"));
        log.reopen();
        OURS.info("after");
        log.flush();
        assertThat(Files.readAllLines(directory.resolve("old"))).containsExactly("before");
        assertThat(Files.readAllLines(file())).containsExactly("after");
    }

    @Test
    void mapsPatronisLoggerNames() throws Exception {
        String yaml =
                "format: '%(message)s', level: ERROR, loggers: {patroni.ha: INFO, patroni.dcs.etcd3: DEBUG, io.grpc:"
                        + " DEBUG}";
        assertThat(logged(yaml, () -> {
                    OURS.info("agent");
                    LoggerFactory.getLogger("org.pgregent.dcs.etcd.Leases").debug("etcd");
                    LoggerFactory.getLogger("org.pgregent.pg.PgPostgres").info("not this");
                    LoggerFactory.getLogger("io.grpc.Client").error("Authorization: secret");
                }))
                .containsExactly("agent", "etcd");
    }

    @Test
    void deduplicatesHeartbeatLines() throws Exception {
        Runnable heartbeats = () -> {
            for (String sentence : List.of("one", "one", "two", "one")) {
                OURS.atInfo().addMarker(MarkerFactory.getMarker("heartbeat")).log("owner {}", "n1");
                OURS.atInfo().addMarker(MarkerFactory.getMarker("heartbeat")).log("{}", sentence);
                OURS.info("else");
            }
        };
        assertThat(logged("format: '%(message)s', deduplicate_heartbeat_logs: true", heartbeats))
                .containsExactly("owner n1", "one", "else", "else", "two", "else", "one", "else");
        Files.delete(file());
        assertThat(logged("format: '%(message)s'", heartbeats)).hasSize(12);
    }

    @Test
    void readsLogSettingsFromEnvironmentVariables() throws Exception {
        Document document = EnvironmentVariables.applyTo(
                Document.EMPTY,
                Map.of(
                        "PATRONI_LOG_MODE", "0600",
                        "PATRONI_LOG_TYPE", "json",
                        "PATRONI_LOG_FORMAT", "[message, {levelname: l}]",
                        "PATRONI_LOG_LOGGERS", "{patroni.postmaster: WARNING, urllib3: DEBUG}",
                        "PATRONI_LOG_STATIC_FIELDS", "{app: pg}"));
        LogConfig config = LogConfig.read(new Section("", document.values(), new ArrayList<>()).section("log"));
        assertThat(config.mode()).hasValue(0600);
        assertThat(config.json()).isTrue();
        assertThat(config.format()).isEqualTo(List.of("message", Map.of("levelname", "l")));
        assertThat(config.levels()).isEqualTo(Map.of("patroni.postmaster", "WARNING", "urllib3", "DEBUG"));
        assertThat(config.staticFields()).isEqualTo(Map.of("app", "pg"));
    }

    @Test
    void rejectsAMissingLogDirectory() {
        assertThatThrownBy(() -> config("{dir: /nowhere/at/all}"))
                .hasMessageContaining("log.dir '/nowhere/at/all' is not a writable directory");
    }
}
