package org.pgregent.bundle;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;

/**
 * A program that embeds an agent gets the libraries of the stores that it depends on, and of no other. The build writes the list
 * for each module.
 */
class ClassPathTest {

    /** @param marks the beginnings of the names of jars that only this store needs */
    private record Store(String module, String client, Set<String> marks) {

        boolean marks(String jar) {
            return jar.equals(module) || marks.stream().anyMatch(jar::startsWith);
        }

        @Override
        public String toString() {
            return module;
        }
    }

    private static final List<Store> STORES = List.of(
            new Store("dcs-consul", "consul-api", Set.of("consul-", "httpclient", "httpcore", "gson")),
            new Store("dcs-etcd", "jetcd-core", Set.of("jetcd-", "grpc-", "vertx-", "protobuf-", "failsafe")),
            new Store("dcs-kubernetes", "jackson-databind", Set.of()),
            new Store(
                    "dcs-zookeeper", "curator-framework", Set.of("curator-", "zookeeper", "snappy-", "metrics-core")));

    private static final Path ROOT = Path.of("..", "..").toAbsolutePath().normalize();
    private static final String AGENT = "launcher/agent";
    private static final Pattern JAR = Pattern.compile("(.+?)-\\d[^/]*\\.jar");

    static List<Store> stores() {
        return STORES;
    }

    /** The jars by name, without their versions. */
    private static Map<String, Path> classPath(String folder) throws IOException {
        Path listed = ROOT.resolve(folder).resolve("target").resolve("classpath.txt");
        Map<String, Path> jars = new TreeMap<>();
        for (String entry : Files.readString(listed).strip().split(":")) {
            if (!entry.isEmpty()) {
                Path file = Path.of(entry);
                jars.put(nameOf(file), file);
            }
        }
        return jars;
    }

    /** If the build makes no jars, the class path has the module's folder of classes instead. */
    private static String nameOf(Path file) {
        if (file.endsWith(Path.of("target", "classes"))) {
            return file.getParent().getParent().getFileName().toString();
        }
        var matcher = JAR.matcher(file.getFileName().toString());
        assertThat(matcher.matches()).as("a jar with a version: " + file).isTrue();
        return matcher.group(1);
    }

    @Test
    void everyStoreOfTheBuildIsLookedAt() throws IOException {
        try (Stream<Path> modules = Files.list(ROOT)) {
            assertThat(modules.map(module -> module.getFileName().toString())
                            .filter(name -> name.startsWith("dcs-") && !name.equals("dcs-spi")))
                    .containsExactlyInAnyOrderElementsOf(
                            STORES.stream().map(Store::module).toList());
        }
    }

    @Test
    void theAgentAloneBringsNoStoreAndNothingOfTheCommands() throws IOException {
        Set<String> jars = classPath(AGENT).keySet();
        assertThat(jars)
                .contains("ha-core", "pg-adapter", "dcs-spi", "jetty-server")
                .doesNotContain("picocli", "java-diff-utils", "logback-classic", "jna");
        for (Store store : STORES) {
            assertThat(jars).as("of " + store).noneMatch(store::marks);
        }
    }

    @ParameterizedTest
    @MethodSource("stores")
    void theAgentWithOneStoreBringsNoOther(Store store) throws IOException {
        Map<String, Path> jars = classPath(AGENT);
        jars.putAll(classPath(store.module()));
        for (Store other : STORES) {
            if (!other.equals(store)) {
                assertThat(jars.keySet()).as("with " + store + ", of " + other).noneMatch(other::marks);
            }
        }
        if (Files.exists(ROOT.resolve(store.module()).resolve("src").resolve("main"))) {
            assertThat(jars.keySet()).contains(store.client());
        }
        long bytes = 0;
        for (Path jar : jars.values()) {
            bytes += Files.isRegularFile(jar) ? Files.size(jar) : 0;
        }
        System.out.printf(
                "MEASURED class path of the agent and %s: %d jars, %d KB%n  %s%n",
                store, jars.size(), bytes / 1024, String.join(" ", jars.keySet()));
    }

    /** A plug-in like the example brings one library and adds nothing to the agent's class path. */
    @Test
    void aPluginBringsItsOwnLibraries() throws IOException {
        Set<String> jars = new TreeSet<>(classPath("examples/custom-dcs").keySet());
        assertThat(jars).containsExactly("postgresql");
        assertThat(STORES.stream()
                        .filter(store -> jars.stream().anyMatch(store::marks))
                        .collect(Collectors.toSet()))
                .isEmpty();
    }
}
