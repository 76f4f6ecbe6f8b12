package org.pgregent.launcher;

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
 * Checks that an application embedding the agent gets only the libraries of the DCS modules it depends on. The build
 * writes each module's class path to {@code target/classpath.txt}.
 */
class ClassPathTest {

    /**
     * A DCS module and its libraries.
     *
     * @param marks the name prefixes of jars that only this DCS module needs
     */
    private record DcsModule(String module, String client, Set<String> marks) {

        boolean marks(String jar) {
            return jar.equals(module) || marks.stream().anyMatch(jar::startsWith);
        }

        @Override
        public String toString() {
            return module;
        }
    }

    private static final List<DcsModule> DCS_MODULES = List.of(
            new DcsModule("dcs-consul", "consul-api", Set.of("consul-", "httpclient", "httpcore", "gson")),
            new DcsModule("dcs-etcd", "jetcd-core", Set.of("jetcd-", "grpc-", "vertx-", "protobuf-", "failsafe")),
            new DcsModule("dcs-kubernetes", "jackson-databind", Set.of()),
            new DcsModule(
                    "dcs-zookeeper", "curator-framework", Set.of("curator-", "zookeeper", "snappy-", "metrics-core")));

    private static final Path ROOT = Path.of("..", "..").toAbsolutePath().normalize();
    private static final String AGENT = "launcher/agent";
    private static final Pattern JAR = Pattern.compile("(.+?)-\\d[^/]*\\.jar");

    static List<DcsModule> stores() {
        return DCS_MODULES;
    }

    /** Returns the jars on a module's class path, keyed by name without the version. */
    private static Map<String, Path> classPath(String module) throws IOException {
        Path listed = ROOT.resolve(module).resolve("target").resolve("classpath.txt");
        Map<String, Path> jars = new TreeMap<>();
        for (String entry : Files.readString(listed).strip().split(":")) {
            if (!entry.isEmpty()) {
                Path file = Path.of(entry);
                jars.put(nameOf(file), file);
            }
        }
        return jars;
    }

    /**
     * Returns the jar's name without the version, or the module's name for a {@code target/classes} directory (a build
     * without packaging).
     */
    private static String nameOf(Path file) {
        if (file.endsWith(Path.of("target", "classes"))) {
            return file.getParent().getParent().getFileName().toString();
        }
        var matcher = JAR.matcher(file.getFileName().toString());
        assertThat(matcher.matches()).as("a jar with a version: " + file).isTrue();
        return matcher.group(1).replaceFirst("^pgregent-", "");
    }

    @Test
    void everyDcsModuleIsCovered() throws IOException {
        try (Stream<Path> modules = Files.list(ROOT)) {
            assertThat(modules.map(module -> module.getFileName().toString())
                            .filter(name -> name.startsWith("dcs-")
                                    && !Set.of("dcs-spi", "dcs-testkit").contains(name)))
                    .containsExactlyInAnyOrderElementsOf(
                            DCS_MODULES.stream().map(DcsModule::module).toList());
        }
    }

    @Test
    void theAgentDependsOnNoDcsOrCommandLineLibrary() throws IOException {
        Set<String> jars = classPath(AGENT).keySet();
        assertThat(jars)
                .contains("ha-core", "pg-adapter", "dcs-spi", "jetty-server")
                .doesNotContain("picocli", "java-diff-utils", "logback-classic", "jna", "bcprov-jdk18on");
        for (DcsModule dcs : DCS_MODULES) {
            assertThat(jars).as("libraries of " + dcs).noneMatch(dcs::marks);
        }
    }

    @Test
    void theClientsContainNoServerCode() throws IOException {
        assertThat(classPath("client/admin").keySet())
                .contains("host")
                .allMatch(jar -> jar.matches("host|slf4j-api|jackson-.*"));
        assertThat(classPath("cli/ctl").keySet()).contains("admin").doesNotContain("rest-api", "jetty-server");
    }

    /** The top-level directories, from the bottom up. Test dependencies count too. */
    @Test
    void noDependencyBetweenDirectoriesPointsUp() throws IOException {
        List<String> order =
                List.of(("dcs-spi dcs-testkit host dcs-consul dcs-etcd dcs-kubernetes dcs-zookeeper ha-core client"
                                + " pg-adapter config operations rest-api cli launcher examples testing bom")
                        .split(" "));
        Map<String, Integer> levels = new TreeMap<>();
        Map<String, List<String>> uses = new TreeMap<>();
        try (Stream<Path> poms = Files.find(ROOT, 3, (file, attributes) -> file.endsWith("pom.xml"))) {
            for (Path pom : poms.filter(file -> !file.getParent().equals(ROOT)
                            && !ROOT.relativize(file).startsWith("target"))
                    .toList()) {
                List<String> artifacts = Pattern.compile("<artifactId>(pgregent-(?!parent|bom<)[^<]+)")
                        .matcher(Files.readString(pom))
                        .results()
                        .map(found -> found.group(1))
                        .toList();
                String directory = ROOT.relativize(pom).getName(0).toString();
                assertThat(order).contains(directory);
                if (!directory.equals("bom")) {
                    levels.put(artifacts.get(0), order.indexOf(directory));
                    uses.put(artifacts.get(0), artifacts);
                }
            }
        }
        assertThat(uses).containsKey("pgregent-agent");
        uses.forEach(
                (user, used) -> assertThat(used).as(user).allMatch(other -> levels.get(other) <= levels.get(user)));
    }

    /** An application that imports the BOM would also get the versions that its parent or its imports manage. */
    @Test
    void theBomManagesOnlyOurOwnArtifacts() throws IOException {
        String bom = Files.readString(ROOT.resolve("bom/pom.xml"));
        assertThat(bom)
                .doesNotContain("<parent>", "<scope>import")
                .doesNotContainPattern("<dependency>\\s*+(?!<groupId>org\\.pgregent<)");
    }

    @ParameterizedTest
    @MethodSource("stores")
    void oneDcsModulePullsInNoOthersLibraries(DcsModule dcs) throws IOException {
        Map<String, Path> jars = classPath(AGENT);
        jars.putAll(classPath(dcs.module()));
        for (DcsModule other : DCS_MODULES) {
            if (!other.equals(dcs)) {
                assertThat(jars.keySet())
                        .as("libraries of " + other + " on the class path of " + dcs)
                        .noneMatch(other::marks);
            }
        }
        if (Files.exists(ROOT.resolve(dcs.module()).resolve("src").resolve("main"))) {
            assertThat(jars.keySet()).contains(dcs.client());
        }
        long bytes = 0;
        for (Path jar : jars.values()) {
            bytes += Files.isRegularFile(jar) ? Files.size(jar) : 0;
        }
        System.out.printf(
                "MEASURED class path of the agent and %s: %d jars, %d KB%n  %s%n",
                dcs, jars.size(), bytes / 1024, String.join(" ", jars.keySet()));
    }

    /** The example DCS plug-in needs only the JDBC driver, and none of the libraries of the built-in DCS modules. */
    @Test
    void aPluginBringsItsOwnLibraries() throws IOException {
        Set<String> jars = new TreeSet<>(classPath("examples/custom-dcs").keySet());
        assertThat(jars).containsExactly("postgresql");
        assertThat(DCS_MODULES.stream()
                        .filter(dcs -> jars.stream().anyMatch(dcs::marks))
                        .collect(Collectors.toSet()))
                .isEmpty();
    }
}
