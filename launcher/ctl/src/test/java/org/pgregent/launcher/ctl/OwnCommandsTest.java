package org.pgregent.launcher.ctl;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.stream.Collectors;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import picocli.CommandLine;

/** Commands that {@code patronictl} does not have, and those that do not work over a member's REST interface. */
class OwnCommandsTest {

    private static final Optional<String> MEMBER = Optional.of("http://127.0.0.1:15501");

    private static Stage stage() throws Exception {
        return new Stage("01-three-nodes", Map.of()).telling();
    }

    @Test
    void explainsInSentences() throws Exception {
        Stage stage = stage();
        stage.answers(Map.of(
                "GET /regent/explain",
                List.of(
                        200,
                        Map.of(
                                "name",
                                "n0",
                                "role",
                                "primary",
                                "state",
                                "running",
                                "leads",
                                true,
                                "decision",
                                Map.of(
                                        "action",
                                        "Wait",
                                        "because",
                                        "all is well",
                                        "at",
                                        "now",
                                        "rule",
                                        "Promotion.rest"),
                                "candidates",
                                List.of(Map.of(
                                        "name", "n1", "eligible", false, "because", "its timeline is older"))))));
        assertThat(stage.run("", "explain").stdout())
                .endsWith("\nWho could lead\n  n1: no, its timeline is older\n")
                .startsWith("n0: primary, running, holds the leader key\n  Wait, because all is well\n");
        assertThat(stage.requests).contains("15500 GET /regent/explain");
        assertThat(stage.run("", "explain", "-f", "json").stdout()).contains("\"because\": \"all is well\"");
    }

    @Test
    void anAgentWithoutExplainGivesAClearError() throws Exception {
        CtlInProcess.Ran ran = stage().run("", "explain", "-m", "n1");
        assertThat(ran.exit()).isEqualTo(1);
        assertThat(ran.stderr())
                .startsWith("Error: http://127.0.0.1:15501 does not explain itself")
                .contains("Patroni");
    }

    @Test
    void aWishThatCannotBeMetIsRefused() throws Exception {
        Stage stage = stage();
        for (String command : List.of("list", "explain", "show-config")) {
            CtlInProcess.Ran ran = stage.run(MEMBER, "", command, "--group", "1");
            assertThat(ran.exit()).isEqualTo(1);
            assertThat(ran.stderr()).startsWith("Error: --group and --api-url are mutually exclusive options: ");
        }
        for (String format : List.of("tsv", "pretty")) {
            CtlInProcess.Ran ran = stage.run("", "explain", "-f", format);
            assertThat(ran.exit()).isEqualTo(2);
            assertThat(ran.stderr()).contains("json, yaml, yml").contains("'" + format + "'");
        }
        assertThat(stage.requests).isEmpty();
    }

    /** Without a terminal, {@code watch} prints the table once and then only the changes. */
    @Test
    void watchTellsChangesOneALine() throws Exception {
        Stage stage = stage();
        Map<String, Object> member = Map.of("name", "n0", "role", "leader", "state", "running");
        Map<String, Object> gone = Map.of("name", "n1", "role", "replica", "state", "streaming");
        Map<String, Object> next = Map.of("name", "n1", "role", "leader", "state", "running");
        stage.answers(Map.of(
                "GET /cluster",
                List.of(
                        List.of(200, Map.of("scope", "bench", "members", List.of(member, gone))),
                        List.of(0, ""),
                        List.of(200, Map.of("scope", "bench", "members", List.of(next))))));
        CtlInProcess.Ran ran = stage.run(MEMBER, "", "watch", "--every", "0.01", "--looks", "4");
        assertThat(ran.exit()).isZero();
        assertThat(ran.stdout().lines().filter(line -> line.contains("Cluster:")))
                .hasSize(1);
        assertThat(ran.stdout()).contains(" n0 is gone\n", " n1: replica, streaming -> leader, running\n");
        assertThat(ran.stdout()).doesNotContain("\u001b");
    }

    @Test
    void whatNeedsTheStoreSaysSo() throws Exception {
        Stage stage = stage();
        assertThat(stage.run(MEMBER, "bench\nYes I am aware\nn0\n", "remove", "bench")
                        .stderr())
                .isEqualTo(
                        "Error: to remove a cluster needs the store itself: name a configuration with -c, or the store"
                                + " with --dcs-url\n");
        assertThat(stage.run(MEMBER, "", "list", "other").stderr())
                .contains("a member of the cluster bench, not of other");
    }

    /** Only the difference is sent, so that changes by others in the meantime are kept. */
    @Test
    void aMemberIsSentTheDifference() throws Exception {
        Stage stage = stage();
        stage.answers(Map.of("PATCH /config", List.of(200, Map.of())));
        CtlInProcess.Ran ran = stage.run(
                MEMBER, "", "edit-config", "-s", "ttl=40", "-p", "wal_keep_size=null", "-p", "work_mem=8MB", "--force");
        assertThat(ran.stdout()).endsWith("Configuration changed\n");
        assertThat(stage.requests)
                .contains(
                        "15501 PATCH /config {\"postgresql\": {\"parameters\": {\"wal_keep_size\": null, \"work_mem\":"
                                + " \"8MB\"}}, \"ttl\": 40}");
        stage.answers(Map.of("PATCH /config", List.of(409, "changed meanwhile")));
        assertThat(stage.run(MEMBER, "", "edit-config", "-s", "ttl=40", "--force")
                        .stderr())
                .isEqualTo("Error: Config modification aborted due to concurrent changes\n");
    }

    /** This version would leave the cluster without a leader. */
    @Test
    void aClusterOfOursIsNotMadeAStandbyCluster() throws Exception {
        Stage stage = stage();
        stage.answers(Map.of("GET /regent/explain", List.of(200, Map.of("name", "n0", "changes", List.of()))));
        CtlInProcess.Ran ran = stage.run("", "demote-cluster", "--host", "10.1.0.1", "--force");
        assertThat(ran.stderr()).contains("cannot run a standby cluster yet: nothing was changed");
        assertThat(stage.requests).noneMatch(request -> request.contains("PATCH"));
    }

    @Test
    void theEditorsTextIsApplied(@TempDir Path folder) throws IOException {
        Path file = Files.writeString(folder.resolve("change.yml"), "ttl: 40\nslots: null\n");
        assertThat(Editorless.read(file)).containsEntry("ttl", 40).containsEntry("slots", null);
    }

    /** Reads a file in the same way as the commands. */
    private static final class Editorless {
        static Map<String, Object> read(Path file) throws IOException {
            try {
                return Editor.read(file.toString(), Terminal.ofProcess());
            } catch (CtlException e) {
                throw new IOException(e);
            }
        }
    }

    @Test
    void theShellCompletesEveryCommand() throws Exception {
        String script = stage().run("", "completion", "bash").stdout();
        for (String name : CtlMain.commandLine().getSubcommands().keySet()) {
            assertThat(script).contains("_picocli_regentctl_" + name.replace("-", ""));
        }
        Process bash = new ProcessBuilder("bash", "-n").start();
        bash.outputWriter(StandardCharsets.UTF_8).append(script).close();
        assertThat(new String(bash.getErrorStream().readAllBytes(), StandardCharsets.UTF_8))
                .isEmpty();
    }

    /** Every command and every option must have a description in {@code --help}. */
    @Test
    void everythingIsExplained() {
        CommandLine ctl = CtlMain.commandLine();
        for (CommandLine command : ctl.getSubcommands().values()) {
            assertThat(command.getCommandSpec().usageMessage().description()).isNotEmpty();
            assertThat(command.getCommandSpec().args().stream()
                            .filter(argument -> argument.description().length == 0)
                            .map(argument -> command.getCommandName() + " " + argument.paramLabel())
                            .collect(Collectors.toList()))
                    .isEmpty();
        }
    }
}
