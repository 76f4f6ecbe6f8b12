package org.pgregent.ctl;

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
import org.pgregent.ctl.client.CtlException;
import org.pgregent.ctl.console.Editor;
import org.pgregent.ctl.console.Terminal;
import picocli.CommandLine;

/** Tests the commands that {@code patronictl} lacks, and the behaviour of commands with {@code --api-url}. */
class OwnCommandsTest {

    private static final Optional<String> MEMBER = Optional.of("http://127.0.0.1:15501");

    private static CtlFixture newFixture() throws Exception {
        return new CtlFixture("01-three-nodes", Map.of()).withClusterResponses();
    }

    @Test
    void editConfigRefusesToSetSynchronousCrossSiteButOtherChangesRemainPossible() throws Exception {
        CtlFixture fixture = new CtlFixture("01-three-nodes", Map.of("config", "{\"synchronous_cross_site\": \"x\"}"));
        assertThat(fixture.run("", "edit-config", "--force", "-s", "synchronous_cross_site=remote_only")
                        .stderr())
                .contains("synchronous_cross_site is 'remote_only'", "Nothing was changed");
        assertThat(fixture.keys().toString()).doesNotContain("remote_only");
        for (String change : List.of("ttl=40", "synchronous_cross_site=any")) {
            assertThat(fixture.run("", "edit-config", "--force", "-s", change).stdout())
                    .contains("Configuration changed");
        }
    }

    @Test
    void explainsInSentences() throws Exception {
        CtlFixture fixture = newFixture();
        fixture.answers(Map.of(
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
        assertThat(fixture.run("", "explain").stdout())
                .endsWith("\nEligible to become leader\n  n1: no, its timeline is older\n")
                .startsWith("n0: primary, running, holds the leader key\n  Wait, because all is well\n");
        assertThat(fixture.requests).contains("15500 GET /regent/explain");
        assertThat(fixture.run("", "explain", "-f", "json").stdout()).contains("\"because\": \"all is well\"");
    }

    @Test
    void restartWithAnyAndPendingChoosesAMemberThatNeedsARestart() throws Exception {
        String pending = "{\"api_url\":\"http://127.0.0.1:15502/patroni\""
                + ",\"state\":\"running\",\"role\":\"replica\",\"pending_restart\":true}";
        CtlFixture fixture = new CtlFixture("01-three-nodes", Map.of("members/n2", pending));
        fixture.answers(Map.of("POST /restart", List.of(200, "restarted successfully")));
        assertThat(fixture.run("", "restart", "bench", "--any", "--pending", "--force")
                        .stdout())
                .endsWith("Success: restart on member n2\n");
    }

    @Test
    void anAgentWithoutExplainGivesAClearError() throws Exception {
        CtlInProcess.Result result = newFixture().run("", "explain", "-m", "n1");
        assertThat(result.exit()).isEqualTo(1);
        assertThat(result.stderr())
                .startsWith("Error: http://127.0.0.1:15501 did not answer /regent/explain")
                .contains("Patroni");
    }

    @Test
    void rejectsUnsupportedOptions() throws Exception {
        CtlFixture fixture = newFixture();
        for (String command : List.of("list", "explain", "show-config")) {
            CtlInProcess.Result result = fixture.run(MEMBER, "", command, "--group", "1");
            assertThat(result.exit()).isEqualTo(1);
            assertThat(result.stderr()).startsWith("Error: --group and --api-url are mutually exclusive options: ");
        }
        for (String format : List.of("tsv", "pretty")) {
            CtlInProcess.Result result = fixture.run("", "explain", "-f", format);
            assertThat(result.exit()).isEqualTo(2);
            assertThat(result.stderr()).contains("json, yaml, yml").contains("'" + format + "'");
        }
        assertThat(fixture.requests).isEmpty();
    }

    /** Without a terminal, {@code watch} prints the table once and then one line per change. */
    @Test
    void watchPrintsOneLinePerChange() throws Exception {
        CtlFixture fixture = newFixture();
        Map<String, Object> member = Map.of("name", "n0", "role", "leader", "state", "running");
        Map<String, Object> gone = Map.of("name", "n1", "role", "replica", "state", "streaming");
        Map<String, Object> next = Map.of("name", "n1", "role", "leader", "state", "running");
        fixture.answers(Map.of(
                "GET /cluster",
                List.of(
                        List.of(200, Map.of("scope", "bench", "members", List.of(member, gone))),
                        List.of(0, ""),
                        List.of(200, Map.of("scope", "bench", "members", List.of(next))))));
        CtlInProcess.Result result = fixture.run(MEMBER, "", "watch", "--every", "0.01", "--count", "4");
        assertThat(result.exit()).isZero();
        assertThat(result.stdout().lines().filter(line -> line.contains("Cluster:")))
                .hasSize(1);
        assertThat(result.stdout()).contains(" n0 left the cluster\n", " n1: replica, streaming -> leader, running\n");
        assertThat(result.stdout()).doesNotContain("\u001b");
    }

    @Test
    void commandsThatNeedTheDcsFailWithApiUrl() throws Exception {
        CtlFixture fixture = newFixture();
        assertThat(fixture.run(MEMBER, "bench\nYes I am aware\nn0\n", "remove", "bench")
                        .stderr())
                .isEqualTo("Error: removing a cluster requires access to the DCS:"
                        + " use -c or --dcs-url instead of --api-url\n");
        assertThat(fixture.run(MEMBER, "", "list", "other").stderr())
                .contains("a member of the cluster bench, not of other");
    }

    /**
     * With {@code --api-url}, edit-config sends only the changed keys, so that concurrent changes to other keys are
     * kept.
     */
    @Test
    void editConfigWithApiUrlSendsOnlyChangedKeys() throws Exception {
        CtlFixture fixture = newFixture();
        fixture.answers(Map.of("PATCH /config", List.of(200, Map.of())));
        CtlInProcess.Result result = fixture.run(
                MEMBER, "", "edit-config", "-s", "ttl=40", "-p", "wal_keep_size=null", "-p", "work_mem=8MB", "--force");
        assertThat(result.stdout()).endsWith("Configuration changed\n");
        assertThat(fixture.requests)
                .contains(
                        "15501 PATCH /config {\"postgresql\": {\"parameters\": {\"wal_keep_size\": null, \"work_mem\":"
                                + " \"8MB\"}}, \"ttl\": 40}");
        fixture.answers(Map.of("PATCH /config", List.of(409, "changed meanwhile")));
        assertThat(fixture.run(MEMBER, "", "edit-config", "-s", "ttl=40", "--force")
                        .stderr())
                .isEqualTo("Error: Config modification aborted due to concurrent changes\n");
    }

    @Test
    void editConfigChangesNothingInAnotherClusterOrAfterAConflict() throws Exception {
        CtlFixture fixture = newFixture();
        assertThat(fixture.run(MEMBER, "", "edit-config", "other", "-s", "ttl=40", "--force")
                        .stderr())
                .contains("a member of the cluster bench, not of other");
        List<Object> read = List.of(200, Map.of("ttl", 30));
        fixture.answers(Map.of("GET /config", List.of(read, read, List.of(200, Map.of("ttl", 50)))));
        assertThat(fixture.run(MEMBER, "", "edit-config", "-s", "ttl=40", "--force")
                        .stderr())
                .contains("concurrent changes");
        assertThat(fixture.requests).noneMatch(request -> request.contains("PATCH"));
    }

    @Test
    void editConfigWarnsOfAValueThatTheAgentsReject() throws Exception {
        assertThat(newFixture()
                        .run("", "edit-config", "bench", "-s", "ttl=40s", "--force")
                        .stderr())
                .contains("keep their previous timers", "ttl is '40s'");
    }

    @Test
    void reinitWithWaitFailsIfTheCloneDoes() throws Exception {
        CtlFixture fixture = newFixture();
        fixture.answers(Map.of(
                "POST /reinitialize", List.of(200, "reinitialize started"),
                "GET /patroni", List.of(200, Map.of("state", "stopped"))));

        CtlInProcess.Result result = fixture.run("", "reinit", "bench", "n1", "--force", "--wait");

        assertThat(result.stdout()).doesNotContain("completed on");
        assertThat(result.stderr()).contains("PostgreSQL has not started on n1");
        assertThat(result.exit()).isOne();
    }

    @Test
    void editConfigReadsAYamlFile(@TempDir Path directory) throws IOException {
        Path file = Files.writeString(directory.resolve("change.yml"), "ttl: 40\nslots: null\n");
        assertThat(ConfigFileReader.read(file)).containsEntry("ttl", 40).containsEntry("slots", null);
    }

    /** Reads a YAML file the same way as {@code edit-config}, without starting an editor. */
    private static final class ConfigFileReader {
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
        String script = newFixture().run("", "completion", "bash").stdout();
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
    void everyCommandAndOptionHasADescription() {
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
