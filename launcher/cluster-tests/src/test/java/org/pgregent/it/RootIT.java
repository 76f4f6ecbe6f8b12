package org.pgregent.it;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.net.Socket;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.apache.zookeeper.KeeperException;
import org.apache.zookeeper.ZooDefs;
import org.apache.zookeeper.proto.CreateRequest;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import org.pgregent.dcs.zookeeper.embedded.RawClient;
import org.pgregent.launcher.process.Jvm;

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

    /** The attacker uses the secret of an earlier warm-up, which would work if it were a constant. */
    @Test
    void aLocalUserCannotWriteToTheQuorumOfAWarmUp() throws Exception {
        Optional<String> known = Optional.empty();
        while (true) {
            SetupProcess warmUp = run("bin/regent " + Jvm.WARM_UP);
            Optional<String> seen = Optional.empty();
            for (; warmUp.process().isAlive(); Thread.sleep(20)) {
                try (Stream<Path> files =
                        Files.find(directory.resolve("tmp"), 3, (file, any) -> file.endsWith("warm.yml"))) {
                    Optional<Path> file = files.findFirst();
                    Matcher node = Pattern.compile("(?s)secret: '?([\\w-]+).*?:(\\d+)'}}}")
                            .matcher(file.isPresent() ? Files.readString(file.get()) : "");
                    if (node.find()) {
                        seen = Optional.of(node.group(1));
                        if (known.isPresent()) {
                            assertThat(createKey(Integer.parseInt(node.group(2)), known.get()))
                                    .isEqualTo(KeeperException.Code.NOAUTH.intValue());
                            warmUp.succeeds();
                            return;
                        }
                    }
                } catch (IOException | java.io.UncheckedIOException notNow) {
                    // The node has not started yet, or is being removed.
                }
            }
            warmUp.succeeds();
            known = seen;
        }
    }

    private static int createKey(int port, String secret) throws Exception {
        try (RawClient client = new RawClient(new Socket("127.0.0.1", port)).authenticate(secret)) {
            return client.call(
                    ZooDefs.OpCode.create,
                    RawClient.bytes(new CreateRequest("/planted", new byte[1], ZooDefs.Ids.OPEN_ACL_UNSAFE, 0)));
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
