package org.pgregent.it.kubernetes;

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
import org.pgregent.dcs.testkit.WaitTimedOut;

/**
 * A single-node Kubernetes cluster, run by {@code bin/dev/test-kubernetes}. It shuts down when this JVM exits, at the
 * latest.
 */
public final class KubernetesNode implements AutoCloseable {

    static final Path REPOSITORY = Path.of("../..").toAbsolutePath().normalize();

    private static final Path JAR = Path.of(System.getProperty("pgregent.jar", "../../launcher/target/pgregent.jar"))
            .toAbsolutePath();
    private static final Duration TIMEOUT = Duration.ofMinutes(5);
    private static final int CANNOT_RUN_HERE = 77;

    /**
     * Shell functions that are prepended to every command that the tests run. They override bin/regentctl and
     * bin/image, so that the commands from docs/kubernetes.md use the jar under test and do not rebuild the image's
     * Debian base.
     */
    private static final String PRELUDE = """
            bin/regentctl() { "$JAVA" -XX:TieredStopAtLevel=1 -jar "$JAR" ctl "$@"; }
            bin/image() { "$REPOSITORY/bin/image" --reuse --jar "$JAR" --output target/image.tar "$@"; }
            """;

    private final Process script;
    private final Path directory;

    private KubernetesNode(Process script, Path directory) {
        this.script = script;
        this.directory = directory;
    }

    /** Starts the Kubernetes node, or aborts the test if this machine cannot run one. */
    public static KubernetesNode start() throws IOException, InterruptedException {
        Process script = new ProcessBuilder(REPOSITORY + "/bin/dev/test-kubernetes", "--jar", JAR.toString())
                .redirectError(ProcessBuilder.Redirect.INHERIT)
                .start();
        String line = script.inputReader(StandardCharsets.UTF_8).readLine();
        if (line == null && script.waitFor() == CANNOT_RUN_HERE) {
            System.out.println("NOT TESTED: pods in Kubernetes, which need root and micromamba;"
                    + " bin/dev/test-kubernetes reports what is missing");
            abort("no Kubernetes");
        }
        assertThat(line).as("the answer of bin/dev/test-kubernetes").startsWith("ready ");
        Path directory = Path.of(line.substring("ready ".length()));
        Files.createSymbolicLink(directory.resolve("examples"), REPOSITORY.resolve("examples"));
        return new KubernetesNode(script, directory);
    }

    /**
     * Sends one of the commands listed by {@code bin/dev/test-kubernetes --help} to that script, and waits until it is
     * done.
     */
    public void control(String command) throws IOException {
        script.outputWriter(StandardCharsets.UTF_8).append(command).append('\n').flush();
        assertThat(script.inputReader(StandardCharsets.UTF_8).readLine())
                .as(command)
                .isEqualTo("done");
    }

    /** Runs shell commands with kubectl set up, and returns their standard output. Throws if one fails. */
    public String run(String commands) throws IOException, InterruptedException {
        Path errors = Files.createTempFile(directory, "errors", "");
        ProcessBuilder builder = new ProcessBuilder(
                        "timeout", "10m", "bash", "-euo", "pipefail", "-c", PRELUDE + commands)
                .directory(directory.toFile())
                .redirectInput(new File("/dev/null"))
                .redirectError(errors.toFile());
        builder.environment()
                .putAll(Map.of(
                        "PATH", directory + "/bin:" + System.getenv("PATH"),
                        "KUBECONFIG", directory + "/kubeconfig",
                        "KUBECACHEDIR", directory + "/cache",
                        "NO_PROXY", "*",
                        "JAVA", System.getProperty("java.home") + "/bin/java",
                        "JAR", JAR.toString(),
                        "REPOSITORY", REPOSITORY.toString()));
        Process shell = builder.start();
        String output = new String(shell.getInputStream().readAllBytes(), StandardCharsets.UTF_8);
        if (shell.waitFor() != 0) {
            throw new IOException(
                    commands + "\nexited with code " + shell.exitValue() + ":\n" + output + Files.readString(errors));
        }
        Files.delete(errors);
        return output.strip();
    }

    /** Polls until the condition holds, and fails on timeout. An exception from the condition counts as false. */
    public void await(String what, Callable<Boolean> condition) throws IOException, InterruptedException {
        long deadline = System.nanoTime() + TIMEOUT.toNanos();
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
        throw new WaitTimedOut("waited in vain for " + what + "\n" + last + "\n" + logs());
    }

    String logs() throws IOException, InterruptedException {
        return run("set +e; kubectl get pods -o wide -L role;"
                + " kubectl logs -l application=pgregent --prefix --tail=40; tail kubelet.log");
    }

    @Override
    public void close() throws IOException {
        script.getOutputStream().close();
        script.onExit().join();
    }
}
