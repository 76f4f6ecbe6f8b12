package org.pgregent.launcher;

import static org.assertj.core.api.Assertions.assertThat;

import com.tngtech.archunit.core.domain.AccessTarget.CodeUnitAccessTarget;
import com.tngtech.archunit.core.domain.JavaClass;
import com.tngtech.archunit.core.domain.JavaClasses;
import com.tngtech.archunit.core.domain.JavaCodeUnitAccess;
import com.tngtech.archunit.core.importer.ClassFileImporter;
import java.io.IOException;
import java.net.Proxy;
import java.net.Socket;
import java.net.SocketImpl;
import java.net.URL;
import java.net.http.HttpClient;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Executor;
import java.util.concurrent.ForkJoinPool;
import java.util.concurrent.ForkJoinTask;
import java.util.concurrent.SubmissionPublisher;
import java.util.function.Function;
import java.util.function.Predicate;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import javax.net.SocketFactory;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestInstance;

/**
 * The agent and the driver may share their JVM with an application. No module may therefore depend on the common pool,
 * which one parallel stream can block, or on the default proxy.
 */
@TestInstance(TestInstance.Lifecycle.PER_CLASS)
class SharedJvmTest {

    private static final Path ROOT = Path.of("../..");

    private JavaClasses all;

    @BeforeAll
    void importAllModules() throws IOException {
        List<Path> built = Pattern.compile("<module>(.*)</module>")
                .matcher(Files.readString(ROOT.resolve("pom.xml")))
                .results()
                .map(module -> ROOT.resolve(module.group(1)).resolve("target/classes"))
                .filter(Files::isDirectory)
                .map(directory -> directory.toAbsolutePath().normalize())
                .toList();
        all = new ClassFileImporter().importPaths(built);
        assertThat(all.stream().map(JavaClass::getSimpleName)).contains("PgRegent", "Router", "ApiClient", "Main");
    }

    @Test
    void nothingRunsInTheCommonPool() {
        assertThat(calls(all, SharedJvmTest::usesTheCommonPool, "HostApplication"))
                .as("uses of the common pool; use OwnThreads, HttpClients.sendAsync or Process.waitFor")
                .isEmpty();
    }

    @Test
    void noConnectionUsesTheDefaultProxy() {
        assertThat(calls(all, SharedJvmTest::usesTheDefaultProxy, "HttpClients", "AgentHttp"))
                .as("uses of the default proxy; use HttpClients.builder or Proxy.NO_PROXY")
                .isEmpty();
    }

    @Test
    void hiddenUsesAreFound() {
        JavaClasses careless = new ClassFileImporter().importClasses(Careless.class);
        assertThat(calls(careless, SharedJvmTest::usesTheCommonPool)).hasSize(6);
        assertThat(calls(careless, SharedJvmTest::usesTheDefaultProxy)).hasSize(4);
    }

    private static boolean usesTheCommonPool(CodeUnitAccessTarget called) {
        JavaClass owner = called.getOwner();
        String name = called.getName();
        if (owner.isAssignableTo(CompletionStage.class)) {
            boolean needsExecutor = name.endsWith("Async") || name.endsWith("Executor");
            return needsExecutor && !takes(called, Executor.class);
        }
        if (owner.isAssignableTo(ConcurrentHashMap.class)) {
            // Only the bulk operations have this parameter, the threshold for parallelism.
            return takes(called, long.class);
        }
        return switch (name) {
            case "parallel", "parallelStream", "parallelSort", "parallelPrefix", "parallelSetAll" -> true;
            case "commonPool" -> owner.isAssignableTo(ForkJoinPool.class);
            case "fork", "invokeAll" -> owner.isAssignableTo(ForkJoinTask.class);
            case "sendAsync", "newWebSocketBuilder" -> owner.isAssignableTo(HttpClient.class);
            case "onExit" -> owner.isAssignableTo(Process.class) || owner.isAssignableTo(ProcessHandle.class);
            case "<init>" -> owner.isEquivalentTo(SubmissionPublisher.class) && !takes(called, Executor.class);
            default -> false;
        };
    }

    private static boolean usesTheDefaultProxy(CodeUnitAccessTarget called) {
        JavaClass owner = called.getOwner();
        if (!owner.getPackageName().startsWith("java") || takes(called, Proxy.class)) {
            return false;
        }
        return switch (called.getName()) {
            case "<init>" -> owner.isEquivalentTo(Socket.class) && !takes(called, SocketImpl.class);
            case "createSocket" -> owner.isAssignableTo(SocketFactory.class) && !takes(called, Socket.class);
            case "openConnection", "openStream" -> owner.isEquivalentTo(URL.class);
            case "newBuilder", "newHttpClient" -> owner.isEquivalentTo(HttpClient.class);
            default -> false;
        };
    }

    private static boolean takes(CodeUnitAccessTarget called, Class<?> type) {
        return called.getRawParameterTypes().stream().anyMatch(parameter -> parameter.isEquivalentTo(type));
    }

    /** Describes the matching calls and method references, except those in the exempt classes. */
    private static List<String> calls(JavaClasses classes, Predicate<CodeUnitAccessTarget> matches, String... exempt) {
        return classes.stream()
                .filter(type -> !List.of(exempt).contains(type.getSimpleName()))
                .flatMap(type -> type.getCodeUnitAccessesFromSelf().stream())
                .filter(call -> matches.test(call.getTarget()))
                .map(JavaCodeUnitAccess::getDescription)
                .toList();
    }

    static final class Careless {
        List<Object> commonPool(HttpClient client, CompletionStage<String> stage) {
            Function<Process, Object> reference = Process::onExit;
            return List.of(
                    reference,
                    client.sendAsync(null, null),
                    stage.thenApplyAsync(String::strip),
                    CompletableFuture.runAsync(() -> {}),
                    Stream.of(1).parallel(),
                    List.of(1).parallelStream());
        }

        List<Object> defaultProxy(URL url, SocketFactory sockets) throws IOException {
            return List.of(new Socket(), sockets.createSocket(), url.openConnection(), HttpClient.newHttpClient());
        }
    }
}
