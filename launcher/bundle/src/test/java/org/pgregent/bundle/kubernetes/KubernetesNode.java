package org.pgregent.bundle.kubernetes;

import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assumptions.abort;

import java.io.File;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Map;
import java.util.concurrent.Callable;
import org.pgregent.dcs.testkit.WaitRanOut;

/** A Kubernetes of one node, run by {@code bin/test-kubernetes}. It ends with this process at the latest. */
final class KubernetesNode implements AutoCloseable {

    static final Path REPOSITORY = Path.of("../..").toAbsolutePath().normalize();

    private static final Path JAR = Path.of(System.getProperty("pgregent.jar", "../target/pgregent.jar"))
            .toAbsolutePath();
    private static final Duration PATIENCE = Duration.ofMinutes(5);
    private static final int CANNOT_RUN_HERE = 77;

    /** The page's commands use the jar under test, and do not install Debian again. */
    private static final String PRELUDE = """
            bin/regentctl() { "$JAVA" -XX:TieredStopAtLevel=1 -jar "$JAR" ctl "$@"; }
            bin/image() { "$REPOSITORY/bin/image" --reuse --jar "$JAR" --output target/image.tar "$@"; }
            """;

    private final Process script;
    private final Path folder;

    private KubernetesNode(Process script, Path folder) {
        this.script = script;
        this.folder = folder;
    }

    /** Aborts the test if this machine cannot run a node. */
    static KubernetesNode start() throws IOException, InterruptedException {
        Process script = new ProcessBuilder(REPOSITORY + "/bin/test-kubernetes", "--jar", JAR.toString())
                .redirectError(ProcessBuilder.Redirect.INHERIT)
                .start();
        String line = script.inputReader(StandardCharsets.UTF_8).readLine();
        if (line == null && script.waitFor() == CANNOT_RUN_HERE) {
            System.out.println(
                    "NOT TESTED: pods in Kubernetes, which need root and micromamba; bin/test-kubernetes says what is missing");
            abort("no Kubernetes");
        }
        assertThat(line).as("the answer of bin/test-kubernetes").startsWith("ready ");
        Path folder = Path.of(line.substring("ready ".length()));
        Files.createSymbolicLink(folder.resolve("examples"), REPOSITORY.resolve("examples"));
        return new KubernetesNode(script, folder);
    }

    /** One of the commands in {@code bin/test-kubernetes --help}. */
    void order(String command) throws IOException {
        script.outputWriter(StandardCharsets.UTF_8).append(command).append('\n').flush();
        assertThat(script.inputReader(StandardCharsets.UTF_8).readLine())
                .as(command)
                .isEqualTo("done");
    }

    /** Runs shell commands with kubectl set up, and returns their standard output. Throws if one fails. */
    String run(String commands) throws IOException, InterruptedException {
        Path errors = Files.createTempFile(folder, "errors", "");
        ProcessBuilder builder = new ProcessBuilder(
                        "timeout", "10m", "bash", "-euo", "pipefail", "-c", PRELUDE + commands)
                .directory(folder.toFile())
                .redirectInput(new File("/dev/null"))
                .redirectError(errors.toFile());
        builder.environment()
                .putAll(Map.of(
                        "PATH", folder + "/bin:" + System.getenv("PATH"),
                        "KUBECONFIG", folder + "/kubeconfig",
                        "KUBECACHEDIR", folder + "/cache",
                        "NO_PROXY", "*",
                        "JAVA", System.getProperty("java.home") + "/bin/java",
                        "JAR", JAR.toString(),
                        "REPOSITORY", REPOSITORY.toString()));
        Process shell = builder.start();
        String output = new String(shell.getInputStream().readAllBytes(), StandardCharsets.UTF_8);
        if (shell.waitFor() != 0) {
            throw new IOException(
                    commands + "\nended with " + shell.exitValue() + ":\n" + output + Files.readString(errors));
        }
        Files.delete(errors);
        return output.strip();
    }

    /** An exception counts as "not yet". */
    void await(String what, Callable<Boolean> condition) throws IOException, InterruptedException {
        long deadline = System.nanoTime() + PATIENCE.toNanos();
        String last = "";
        while (System.nanoTime() - deadline < 0) {
            try {
                if (condition.call()) {
                    return;
                }
            } catch (InterruptedException e) {
                throw e;
            } catch (Exception notYet) {
                last = notYet.toString();
            }
            Thread.sleep(1000);
        }
        throw new WaitRanOut("waited in vain for " + what + "\n" + last + "\n" + logs());
    }

    String logs() throws IOException, InterruptedException {
        return run(
                "set +e; kubectl get pods -o wide -L role; kubectl logs -l application=pgregent --prefix --tail=40; tail kubelet.log");
    }

    @Override
    public void close() throws IOException {
        script.getOutputStream().close();
        script.onExit().join();
    }
}
