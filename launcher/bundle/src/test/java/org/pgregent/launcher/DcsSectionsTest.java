package org.pgregent.launcher;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.concurrent.TimeUnit;
import java.util.stream.Stream;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.Arguments;
import org.junit.jupiter.params.provider.MethodSource;

/** Checks that {@code --validate-config} reports the path, value and reason for errors in each DCS section. */
@Timeout(120)
class DcsSectionsTest {

    private static final String SERVERS = "servers: {1: '192.0.2.1:2888:3888:2181', 2: '192.0.2.2:2888:3888:2181'}";

    @TempDir
    private Path directory;

    static Stream<Arguments> wrong() {
        return Stream.of(
                Arguments.of(
                        "zookeeper: {embedded: {id: 7, data_dir: /d, secret: 0123456789abcdef, " + SERVERS + "}}",
                        List.of("zookeeper.embedded.id is 7, which is not among the servers [1, 2]; add this ID to")),
                Arguments.of(
                        "zookeeper: {embedded: {id: one, secret: short, colour: red}}",
                        List.of(
                                "zookeeper.embedded.colour is not a known key; valid keys are",
                                "zookeeper.embedded.servers is missing or not a mapping; add an entry id:",
                                "zookeeper.embedded.id is 'one'; use an integer from 1 to 254",
                                "zookeeper.embedded.data_dir is missing; specify a directory",
                                "zookeeper.embedded.secret has 5 characters; use at least 16")),
                Arguments.of(
                        "zookeeper: {embedded: {id: 1, data_dir: /d, " + SERVERS + "}}",
                        List.of("zookeeper.embedded.secret is missing,"
                                + " though 192.0.2.1 can be reached from other hosts;")),
                Arguments.of(
                        "zookeeper: {embedded: {id: 1, data_dir: /d, servers: {1: '127.0.0.1:2888'}}}",
                        List.of("zookeeper.embedded.servers.1 is '127.0.0.1:2888':"
                                + " expected a host and three ports; use the format")),
                Arguments.of(
                        "regent: {witness: true}\nzookeeper: {embedded: {id:"
                                + " 7, data_dir: /d, servers: {1: '127.0.0.1:1:2:3'}}}",
                        List.of("zookeeper.embedded.id is 7, which is not among the servers [1]; add this ID to")),
                Arguments.of("zookeeper: {use_ssl: true}", List.of("zookeeper.hosts is missing; list the servers as")),
                Arguments.of(
                        "zookeeper: {hosts: 'localhost:1', colour: red}",
                        List.of("zookeeper.colour is not a known key and is ignored")),
                Arguments.of(
                        "consul: {host: localhost, colour: red}",
                        List.of("consul.colour is not a known key and is ignored")),
                Arguments.of(
                        "etcd3: {host: localhost, colour: red}",
                        List.of("etcd3.colour is not a known key and is ignored")),
                Arguments.of("etcd3: {hosts: ['127.0.0.1:x']}", List.of("etcd3.hosts", "127.0.0.1:x")),
                Arguments.of(
                        "kubernetes: {labels: {app: 'a b'}, use_endpoints: true, pod_ip: 127.0.0.1}",
                        List.of(
                                "kubernetes.labels has 'app=a b'; use at most 63",
                                "kubernetes.pod_ip has '127.0.0.1'; write the pod's")),
                Arguments.of("etcd3: {srv: [a]}", List.of("etcd3.srv")),
                Arguments.of(
                        "consul: {url: 'ftp://127.0.0.1'}",
                        List.of("consul.url is not of the form http://host:port; give only scheme, host and port")),
                Arguments.of(
                        "consul: {host: 127.0.0.1, cacert: /nowhere/ca.pem, scheme: https}",
                        List.of("consul.cacert", "/nowhere/ca.pem")));
    }

    /**
     * Validates a configuration that has an invalid DCS section and also lacks the required {@code name} key. Both
     * errors must be reported in the same run.
     */
    @ParameterizedTest
    @MethodSource("wrong")
    void reportsErrorsInTheDcsSection(String section, List<String> expected) throws Exception {
        String output = validate(section);
        assertThat(output).contains("name is not defined").contains(expected);
    }

    private String validate(String section) throws IOException, InterruptedException {
        Path file = Files.writeString(directory.resolve("n.yml"), "scope: main\n" + section + "\n");
        Process program = new ProcessBuilder(
                        Path.of(System.getProperty("java.home"), "bin", "java").toString(),
                        "-XX:+UseSerialGC",
                        "-XX:TieredStopAtLevel=1",
                        "-cp",
                        System.getProperty("java.class.path"),
                        "org.pgregent.launcher.Main",
                        "--validate-config",
                        "--ignore-listen-port",
                        file.toString())
                .redirectErrorStream(true)
                .start();
        try {
            String output = new String(program.getInputStream().readAllBytes(), StandardCharsets.UTF_8);
            assertThat(program.waitFor(60, TimeUnit.SECONDS)).isTrue();
            assertThat(program.exitValue()).as(output).isEqualTo(1);
            return output;
        } finally {
            program.destroyForcibly();
        }
    }
}
