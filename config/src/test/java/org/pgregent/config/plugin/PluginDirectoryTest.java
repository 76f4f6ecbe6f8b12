package org.pgregent.config.plugin;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.assertj.core.api.Assertions.catchThrowableOfType;

import java.io.IOException;
import java.net.URI;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Set;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.pgregent.config.schema.ConfigException;
import org.pgregent.dcs.spi.Dcs;
import org.pgregent.dcs.spi.DcsConfig;
import org.pgregent.dcs.spi.DcsProvider;
import org.pgregent.dcs.spi.DcsRefusedException;
import org.pgregent.dcs.spi.Watch;
import org.pgregent.host.Ownership;
import picocli.CommandLine;

class PluginDirectoryTest {

    static final String SERVICE = "META-INF/services/" + DcsProvider.class.getName();

    /**
     * The Java source template of a test DCS plug-in. Tests replace two placeholders with Java expressions:
     * {@code NAME} gives the provider's name, and {@code CALL} is evaluated inside the plug-in. {@code readAll} and
     * {@code deregister} throw an exception whose message is the value of {@code CALL}, so that the test can inspect
     * it.
     */
    private static final String PROVIDER = """
            package guest;
            import java.time.Duration;
            import java.util.*;
            import org.pgregent.dcs.spi.*;
            public final class Provider implements DcsProvider {
                public String name() { return NAME; }
                public Duration shortestTtl() { return Duration.ofSeconds(5); }
                public Dcs connect(DcsConfig config) {
                    return new Dcs() {
                        public DcsSnapshot readAll(String prefix, Duration timeout) throws DcsException {
                            throw new DcsIndeterminateException(String.valueOf(CALL));
                        }
                        public WriteResult put(String k, byte[] v, Expect e, Optional<Lease> l, Duration t) { return null; }
                        public WriteResult delete(String k, Expect e, Duration t) { return null; }
                        public Lease grant(Duration ttl, Duration timeout) { return null; }
                        public boolean renew(Lease lease, Duration timeout) { return false; }
                        public void revoke(Lease lease, Duration timeout) {}
                        public Watch watch(Set<String> keys, Runnable hint) { hint.run(); return () -> {}; }
                        public Optional<ServiceRegistry> services() {
                            return Optional.of(new ServiceRegistry() {
                                public void register(Service service, Duration timeout) {}
                                public void deregister(String id, Duration timeout) throws DcsException {
                                    throw new DcsIndeterminateException(String.valueOf(CALL));
                                }
                            });
                        }
                        public void close() {}
                    };
                }
            }
            """;

    private static final String CONTEXT =
            "Thread.currentThread().getContextClassLoader() == Provider.class.getClassLoader()";

    @TempDir
    Path temp;

    private Path directory;

    @BeforeEach
    void createDirectory() throws IOException {
        directory = createDirectory(temp.resolve("plugins"));
    }

    private static Path createDirectory(Path directory) throws IOException {
        Files.createDirectory(directory);
        Files.setPosixFilePermissions(directory, PosixFilePermissions.fromString("rwxr-xr-x"));
        return directory;
    }

    static JarMaker provider(String name, String call) {
        return new JarMaker()
                .source("guest.Provider", PROVIDER.replace("NAME", name).replace("CALL", call))
                .resource(SERVICE, "guest.Provider\n");
    }

    private DcsProvider loadSingleProvider() throws ConfigException {
        List<PluginDirectory.Plugin> found = PluginDirectory.load(directory);
        assertThat(found).hasSize(1);
        return found.get(0).provider();
    }

    private static Dcs connect(DcsProvider provider) throws Exception {
        return provider.connect(
                new DcsConfig(provider.name(), Map.of(), "n1", Path.of("/nowhere"), Duration.ofSeconds(30)));
    }

    private static String callResult(Dcs dcs) {
        return catchThrowableOfType(Exception.class, () -> dcs.readAll("/", Duration.ofSeconds(1)))
                .getMessage();
    }

    private List<String> problems() {
        return catchThrowableOfType(ConfigException.class, () -> PluginDirectory.load(directory))
                .problems();
    }

    @Test
    void aNestedJarHasNoDefaultDirectory() throws Exception {
        URI nested = URI.create("jar:file:/opt/app.jar!/BOOT-INF/lib/pgregent-agent.jar");
        assertThat(PluginDirectory.nextTo(nested.toURL())).isEmpty();
    }

    @Test
    void loadsJarsAndIgnoresOtherFiles() throws Exception {
        provider("\"guest\"", "1").writeTo(directory.resolve("guest.jar"));
        Files.writeString(directory.resolve("README"), "not a plug-in");

        DcsProvider guest = loadSingleProvider();
        assertThat(guest.name()).isEqualTo("guest");
        assertThat(guest.sections()).isEqualTo(Set.of("guest"));
        assertThat(guest.shortestTtl()).isEqualTo(Duration.ofSeconds(5));
        assertThat(guest).hasToString("guest.Provider");
        assertThat(PluginDirectory.load(directory).get(0).location()).isEqualTo(directory.resolve("guest.jar"));
    }

    @Test
    void anEmptyDirectoryHasNoPlugins() throws Exception {
        assertThat(PluginDirectory.load(directory)).isEmpty();
    }

    /** The plug-in and the agent bundle different versions of the same library. Each must load its own version. */
    @Test
    void aPluginsLibraryDoesNotConflictWithTheAgents() throws Exception {
        Path subdirectory = createDirectory(directory.resolve("guest"));
        Path library = new JarMaker()
                .source(
                        "picocli.CommandLine",
                        "package picocli; public class CommandLine { public"
                                + " static String whose() { return \"its own\"; } }")
                .writeTo(subdirectory.resolve("picocli-0.0.1.jar"));
        provider("\"guest\"", "picocli.CommandLine.whose()")
                .against(library)
                .writeTo(subdirectory.resolve("guest.jar"));

        assertThat(callResult(connect(loadSingleProvider()))).isEqualTo("its own");
        assertThat(CommandLine.VERSION).isNotEmpty();
        assertThatThrownBy(() -> CommandLine.class.getMethod("whose")).isInstanceOf(NoSuchMethodException.class);
    }

    /**
     * The agent's libraries must be hidden from plug-ins, because a plug-in that used them would break when the agent
     * changes its dependencies.
     */
    @Test
    void aPluginCannotSeeTheAgentsLibraries() throws Exception {
        provider("\"guest\"", "picocli.CommandLine.VERSION.length() + new picocli.CommandLine(\"x\").toString()")
                .writeTo(directory.resolve("guest.jar"));

        Dcs dcs = connect(loadSingleProvider());
        assertThatThrownBy(() -> dcs.readAll("/", Duration.ofSeconds(1)))
                .isInstanceOf(DcsRefusedException.class)
                .hasMessageContaining(directory.resolve("guest.jar").toString())
                .hasMessageContaining("picocli/CommandLine")
                .hasMessageContaining("any missing library into one subdirectory");
    }

    @Test
    void agentAndPluginShareTheSpiAndSlf4j() throws Exception {
        provider(
                        "\"guest\"",
                        "org.slf4j.LoggerFactory.getLogger(\"x\").getClass().getClassLoader() + \" \" + "
                                + "Dcs.class.getClassLoader()")
                .writeTo(directory.resolve("guest.jar"));

        ClassLoader ours = DcsProvider.class.getClassLoader();
        assertThat(callResult(connect(loadSingleProvider()))).isEqualTo(ours + " " + ours);
    }

    @Test
    void twoPluginsDoNotSeeEachOther() throws Exception {
        provider("\"one\"", "1").writeTo(directory.resolve("one.jar"));
        provider("\"two\"", "2").writeTo(directory.resolve("two.jar"));

        List<PluginDirectory.Plugin> found = PluginDirectory.load(directory);
        assertThat(found.stream().map(each -> each.provider().name())).containsExactly("one", "two");
        assertThat(callResult(connect(found.get(0).provider()))).isEqualTo("1");
        assertThat(callResult(connect(found.get(1).provider()))).isEqualTo("2");
    }

    @Test
    void aPluginSeesOnlyItsOwnResourcesAndServices() throws Exception {
        provider(
                        "\"guest\"",
                        "ServiceLoader.load(DcsProvider.class).stream().count() + \" \" + "
                                + "Provider.class.getClassLoader().getResource(\"logback-test.xml\")")
                .writeTo(directory.resolve("guest.jar"));

        assertThat(callResult(connect(loadSingleProvider()))).isEqualTo("1 null");
    }

    @Test
    void setsAndRestoresTheContextClassLoader() throws Exception {
        provider("String.valueOf(" + CONTEXT + ")", CONTEXT).writeTo(directory.resolve("guest.jar"));
        ClassLoader before = Thread.currentThread().getContextClassLoader();

        DcsProvider guest = loadSingleProvider();
        assertThat(guest.name()).isEqualTo("true");
        Dcs dcs = connect(guest);
        assertThat(callResult(dcs)).isEqualTo("true");
        assertThatThrownBy(() -> dcs.services().orElseThrow().deregister("main/n1", Duration.ofSeconds(1)))
                .hasMessage("true");
        assertThat(Thread.currentThread().getContextClassLoader()).isSameAs(before);

        ClassLoader[] inHint = new ClassLoader[1];
        Watch watch =
                dcs.watch(Set.of(), () -> inHint[0] = Thread.currentThread().getContextClassLoader());
        watch.close();
        assertThat(inHint[0]).isSameAs(PluginDcs.class.getClassLoader());
        dcs.close();
    }

    @Test
    void reportsAllBrokenAndAllValidPlugins() throws Exception {
        provider("\"good\"", "1").writeTo(directory.resolve("good.jar"));
        Files.writeString(directory.resolve("half.jar"), "PK and no more");
        new JarMaker().resource("x", "y").writeTo(directory.resolve("library.jar"));
        new JarMaker().resource(SERVICE, "gone.Provider").writeTo(directory.resolve("gone.jar"));
        createDirectory(directory.resolve("nothing"));
        provider("List.of(1).get(1).toString()", "1").writeTo(directory.resolve("failing.jar"));

        List<String> problems = problems();
        assertThat(problems).hasSize(6);
        assertThat(problems)
                .anySatisfy(each -> assertThat(each)
                        .contains(directory + "/half.jar is not a valid jar")
                        .contains("copy it again"))
                .anySatisfy(each -> assertThat(each)
                        .contains(directory + "/library.jar contains no DCS provider")
                        .contains("into the subdirectory of the plug-in"))
                .anySatisfy(each -> assertThat(each)
                        .contains(directory + "/gone.jar cannot be loaded")
                        .contains("gone.Provider"))
                .anySatisfy(each -> assertThat(each).contains(directory + "/nothing contains no jar"))
                .anySatisfy(each -> assertThat(each).contains(directory + "/failing.jar cannot be used"));
        assertThat(problems.get(5)).isEqualTo("Valid plug-ins in " + directory + ": good (" + directory + "/good.jar)");
    }

    @Test
    void reportsALibraryThatIsMissingAtLoadTime() throws Exception {
        provider("new picocli.CommandLine(\"x\").toString()", "1").writeTo(directory.resolve("guest.jar"));

        assertThat(problems().get(0))
                .contains(directory + "/guest.jar is incompatible or incomplete")
                .contains("picocli/CommandLine")
                .contains("any missing library into one subdirectory");
    }

    @Test
    void aPluginWritableByOthersIsRefused() throws Exception {
        Path jar = provider("\"guest\"", "1").writeTo(directory.resolve("guest.jar"));
        for (String permissions : List.of("rw-rw-r--", "rw-r--rw-")) {
            Files.setPosixFilePermissions(jar, PosixFilePermissions.fromString(permissions));
            assertThat(problems().get(0))
                    .contains(jar + " is writable by users other than its owner")
                    .contains("chmod go-w");
        }
        Files.setPosixFilePermissions(jar, PosixFilePermissions.fromString("rw-r--r--"));
        Files.setPosixFilePermissions(directory, PosixFilePermissions.fromString("rwxrwxrwx"));
        assertThat(problems().get(0))
                .contains(directory + " is writable by users other than its owner")
                .contains("mode 777");
        Files.setPosixFilePermissions(directory, PosixFilePermissions.fromString("rwxr-xr-x"));
        Files.setPosixFilePermissions(temp, PosixFilePermissions.fromString("rwxrwxrwx"));
        assertThat(problems().get(0))
                .contains(temp + " is writable by users other than its owner")
                .contains("chmod o-w");
        Files.setPosixFilePermissions(temp, PosixFilePermissions.fromString("rwx------"));
        assertThat(loadSingleProvider().name()).isEqualTo("guest");
    }

    /** The owner and permissions of a symbolic link's target are checked, not those of the link. */
    @Test
    void checksThePermissionsOfASymlinksTarget() throws Exception {
        Path open = createDirectory(temp.resolve("open"));
        Files.setPosixFilePermissions(open, PosixFilePermissions.fromString("rwxrwxrwx"));
        Path jar = provider("\"guest\"", "1").writeTo(open.resolve("guest.jar"));
        Files.createSymbolicLink(directory.resolve("guest.jar"), jar);

        assertThat(problems().get(0)).contains(open + " is writable by users other than its owner");
    }

    /**
     * A plug-in jar that belongs to another user must be rejected. As root, the test chowns the jar. Other users cannot
     * chown, so the test then runs the ownership check as if the agent had a different uid.
     */
    @Test
    void aPluginOfAnotherUserIsRefused() throws Exception {
        Path jar = provider("\"guest\"", "1").writeTo(directory.resolve("guest.jar"));
        int self = (Integer) Files.getAttribute(jar, "unix:uid");
        assertThat(Ownership.ofThisProcess().findProblem(jar)).isEmpty();
        if (self == 0) {
            Files.setAttribute(jar, "unix:uid", 65534);
            assertThat(problems().get(0)).contains(jar + " belongs to the user").endsWith("chown it to root");
            assertThat(new Ownership(65534).findProblem(jar)).isEmpty();
        } else {
            // The directories above the jar are this user's too, and the outermost one is named.
            String problem = new Ownership(self + 1).findProblem(jar).orElseThrow();
            assertThat(problem).contains(" belongs to the user", "the user this agent runs as");
            assertThat(jar).startsWith(Path.of(problem.substring(0, problem.indexOf(" belongs to"))));
        }
    }
}
