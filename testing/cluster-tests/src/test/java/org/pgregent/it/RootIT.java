package org.pgregent.it;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.net.BindException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import org.pgregent.host.Jvm;

/** Attacks what root runs: the creation and the use of the class data archives, and the demo. Requires root. */
@Tag("process")
@Tag("packaging")
@Timeout(600)
class RootIT {

    @TempDir
    Path directory;

    /** Installs the program, with a java that records its user ID and its arguments. */
    @BeforeEach
    void install() throws Exception {
        run("""
                chmod 755 . && mkdir -m 755 bin && mkdir -m 1777 tmp && install -m 666 /dev/null calls
                install -m 644 %s pgregent.jar && install %s %s bin
                printf '#!/bin/sh\\necho "$(id -u) $*" >>%s/calls\\nexec %s "$@"\\n' >bin/java && chmod 755 bin/java
                """.formatted(
                                BuildArtifacts.jar(),
                                BuildArtifacts.command("regent"),
                                BuildArtifacts.command("regentctl"),
                                directory,
                                Jvm.java()))
                .succeeds();
    }

    private SetupProcess run(String script) throws IOException {
        return SetupProcess.start(
                directory,
                List.of("env", "-C", directory.toString(), "bash", "-ec", script),
                Map.of("JAVA_HOME", directory.toString(), "TMPDIR", directory + "/tmp"),
                "");
    }

    private List<String> calls(String script) throws Exception {
        Files.writeString(directory.resolve("calls"), "");
        run(script).succeeds();
        return Files.readAllLines(directory.resolve("calls"));
    }

    @Test
    void rootNeitherRunsAWarmUpNorLoadsWhatAnotherAccountCouldWrite() throws Exception {
        List<String> installation = calls("bin/regent --version; bin/regentctl internal-warm-up");
        assertThat(installation)
                .filteredOn(call -> call.contains(Jvm.WARM_UP) || call.contains("CtlWarmUp"))
                .hasSize(2)
                .allMatch(call -> call.matches("6[01]\\d{3} .*"));
        assertThat(installation)
                .filteredOn(call -> call.endsWith("Main --version"))
                .noneMatch(call -> call.contains(".jsa"));
        assertThat(calls("runuser -u postgres -- bin/regent --version")).anyMatch(call -> call.contains(".jsa"));
        assertThat(calls("bin/regentctl --help")).anyMatch(call -> call.contains(".jsa"));
        assertThat(directory.resolve("tmp")).isEmptyDirectory();

        assertThat(calls("chown nobody *.jsa; bin/regentctl --help; runuser -u postgres -- bin/regent --version"))
                .noneMatch(call -> call.contains(".jsa"));
        assertThat(run("bin/java -cp pgregent.jar org.pgregent.launcher.Main " + Jvm.WARM_UP)
                        .exitsWith(1))
                .contains("does not run as root");
    }

    @Test
    void aFileWithTheNameOfACommandIsNotAConfiguration() throws Exception {
        run("echo '[' | tee recover other").succeeds();
        String withoutCluster =
                "unshare --mount sh -c '[ ! -d /etc/pgregent ] || mount -t tmpfs none /etc/pgregent && %s'";
        assertThat(run(withoutCluster.formatted("bin/regent recover")).exitsWith(1))
                .contains("servers.yml does not exist");
        assertThat(run("bin/regent other").exitsWith(1)).contains(directory + "/other");
    }

    /** The attacker uses the secret of an earlier warm-up, which would work if it were a constant. */
    @Test
    void aLocalUserCannotAnswerForTheQuorumOfAWarmUp() throws Exception {
        while (true) {
            SetupProcess warmUp = run("bin/regent " + Jvm.WARM_UP);
            Optional<Integer> port = Optional.empty();
            for (; port.isEmpty() && warmUp.process().isAlive(); Thread.sleep(5)) {
                port = clientPortOfWarmUp();
            }
            try (ServerSocket impostor = new ServerSocket(port.orElseThrow(), 1, InetAddress.getLoopbackAddress());
                    Socket agent = impostor.accept()) {
                // The agent begins a TLS handshake, in which it trusts only a CA whose key no longer exists.
                int first = agent.getInputStream().read();
                if (first >= 0) {
                    assertThat(first).isEqualTo(0x16);
                    return;
                }
            } catch (BindException late) {
                // The real server was faster.
            } finally {
                warmUp.process().descendants().forEach(ProcessHandle::destroyForcibly);
                warmUp.process().waitFor();
            }
        }
    }

    private Optional<Integer> clientPortOfWarmUp() {
        try (Stream<Path> files = Files.find(directory.resolve("tmp"), 3, (file, any) -> file.endsWith("warm.yml"))) {
            Optional<Path> file = files.findFirst();
            Matcher port = Pattern.compile(":(\\d+)'}}}").matcher(file.isPresent() ? Files.readString(file.get()) : "");
            return port.find() ? Optional.of(Integer.parseInt(port.group(1))) : Optional.empty();
        } catch (IOException | UncheckedIOException notYet) {
            return Optional.empty();
        }
    }

    /** Root would otherwise open log files in a directory of postgres, who could replace them by links. */
    @Test
    void theDemoGivesUpRootBeforeItCreatesItsDirectory() throws Exception {
        run("chmod 775 . && touch demo").succeeds();
        SetupProcess demo = run("unset TMPDIR; exec bin/regent demo");
        try {
            SetupProcess.await(
                    "three agents",
                    () -> demo.process()
                                    .descendants()
                                    .filter(process -> process.info()
                                            .commandLine()
                                            .orElse("")
                                            .endsWith(".yml"))
                                    .count()
                            >= 3);
            assertThat(demo.process().descendants().flatMap(process -> process.info().user().stream()))
                    .containsOnly("postgres");
            assertThat(demo.process().children()).hasSize(1);
        } finally {
            demo.process().destroy();
        }
        demo.exitsWith(128 + 15);
    }
}
