package org.pgregent.it;

import static org.assertj.core.api.Assertions.assertThat;

import com.fasterxml.jackson.databind.ObjectMapper;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.TimeUnit;
import org.pgregent.launcher.demo.DemoNode;

/** Runs the real patronictl, as unpacked by {@code bin/dev/install-test-tools}, against a test cluster. */
final class PatroniCtl {

    static final Path UNPACKED = Path.of(Optional.ofNullable(System.getenv("XDG_CACHE_HOME"))
                    .filter(dir -> !dir.isEmpty())
                    .orElse(System.getProperty("user.home") + "/.cache"))
            .resolve("pgregent/patroni/usr/lib/python3/dist-packages");

    private final Path directory;
    private final Path config;
    private final Map<String, String> environment;

    PatroniCtl(Path directory, String scope, ExternalDcs dcs) throws IOException {
        assertThat(UNPACKED.resolve("patroni/ctl.py"))
                .as("Patroni, as unpacked by bin/dev/install-test-tools")
                .exists();
        this.directory = Files.createDirectories(directory);
        this.config = directory.resolve("patronictl.yml");
        Map<String, Object> settings = new LinkedHashMap<>();
        settings.put("scope", scope);
        settings.put(dcs.section(), dcs.settings());
        this.environment = ExternalKubernetes.environment(settings);
        Files.writeString(config, new ObjectMapper().writeValueAsString(settings));
    }

    void switchOver(ClusterHarness harness, DemoNode next) throws Exception {
        assertThat(SwitchoverIT.requestHandover(
                        harness, () -> run("switchover", "--force", "--candidate", next.name())))
                .contains("Successfully switched over to \"" + next.name() + "\"");
    }

    /** Runs a patronictl command, asserts that it succeeds, and returns its standard output. */
    String run(String... arguments) throws IOException, InterruptedException {
        List<String> command = new ArrayList<>(
                List.of("/usr/bin/python3", "-c", "from patroni.ctl import ctl; ctl()", "-c", config.toString()));
        command.addAll(List.of(arguments));
        Path stderrFile = directory.resolve("patronictl.err");
        ProcessBuilder builder = new ProcessBuilder(command).redirectError(stderrFile.toFile());
        builder.environment().put("PYTHONPATH", UNPACKED.toString());
        builder.environment().put("LC_ALL", "C.UTF-8");
        builder.environment().putAll(environment);
        Process process = builder.start();
        String output = new String(process.getInputStream().readAllBytes(), StandardCharsets.UTF_8);
        assertThat(process.waitFor(ClusterHarness.WAIT_TIMEOUT.toSeconds(), TimeUnit.SECONDS))
                .as("patronictl exited")
                .isTrue();
        assertThat(process.exitValue())
                .as("patronictl %s: %s%s", List.of(arguments), output, Files.readString(stderrFile))
                .isZero();
        return output;
    }
}
