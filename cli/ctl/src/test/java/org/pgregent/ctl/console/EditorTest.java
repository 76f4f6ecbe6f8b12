package org.pgregent.ctl.console;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.Map;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.pgregent.ctl.CtlFixture;
import org.pgregent.ctl.CtlInProcess;

/** Runs {@code edit-config} with a script as the editor. */
class EditorTest {

    private static final String KEY = "/service/bench/config";

    private static final String PROMPT = """
             retry_timeout: 3
            -ttl: 20
            +ttl: 45
            Apply these changes? [y/N]:\s""";

    @TempDir
    private Path directory;

    private CtlFixture fixture;
    private String before;

    @BeforeEach
    void prepare() throws Exception {
        fixture = new CtlFixture("01-three-nodes", Map.of());
        before = fixture.keys().get(KEY);
        assertThat(before).contains("\"ttl\":20");
    }

    private CtlInProcess.Result edit(String editor, String input) throws Exception {
        fixture.environment.put("EDITOR", editor);
        return fixture.run(input, "edit-config");
    }

    /**
     * Creates an editor script that runs the command and records the edited file's path. Returns an EDITOR value with
     * an option, as users often set it.
     */
    private String editor(String command) throws IOException {
        Path script = Files.writeString(
                directory.resolve("editor"),
                "#!/bin/sh\n[ \"$1\" = --wait ] || exit 9\necho \"$2\" >" + directory + "/edited\n" + command + "\n");
        Files.setPosixFilePermissions(script, PosixFilePermissions.fromString("rwx------"));
        return script + " --wait";
    }

    @Test
    void appliesSavedChanges() throws Exception {
        CtlInProcess.Result result = edit(editor("sed -i 's/^ttl: 20$/ttl: 45/' \"$2\""), "y\n");
        assertThat(result.exit()).as(result.toString()).isZero();
        assertThat(result.stdout()).endsWith(PROMPT + "Configuration changed\n");
        assertThat(fixture.keys().get(KEY)).contains("\"ttl\":45").contains("\"max_connections\":50");
        Path edited = Path.of(Files.readString(directory.resolve("edited")).strip());
        assertThat(edited.getFileName().toString()).startsWith("bench-config-").endsWith(".yaml");
        assertThat(edited).doesNotExist();
    }

    @Test
    void discardsUnconfirmedChanges() throws Exception {
        CtlInProcess.Result result = edit(editor("sed -i 's/^ttl: 20$/ttl: 45/' \"$2\""), "n\n");
        assertThat(result.exit()).isZero();
        assertThat(result.stdout()).endsWith(PROMPT);
        assertThat(fixture.keys()).containsEntry(KEY, before);
    }

    @Test
    void anUnchangedFileNeedsNoConfirmation() throws Exception {
        CtlInProcess.Result result = edit(editor("touch \"$2\""), "");
        assertThat(result).isEqualTo(new CtlInProcess.Result(0, "Not changed\n", ""));
        assertThat(fixture.keys()).containsEntry(KEY, before);
    }

    @ParameterizedTest
    @CsvSource({"/nonexistent/editor, 127", "nosuch-editor --wait, 127", "false, 1"})
    void reportsTheExitCodeOfAFailedEditor(String editor, int code) throws Exception {
        CtlInProcess.Result result = edit(editor, "y\n");
        assertThat(result)
                .isEqualTo(new CtlInProcess.Result(1, "", "Error: Editor exited with return code " + code + "\n"));
        assertThat(fixture.keys()).containsEntry(KEY, before);
    }

    @Test
    void reportsAMissingEditor() throws Exception {
        fixture.environment.put("PATH", directory.toString());
        assertThat(edit("", "y\n").stderr())
                .isEqualTo("Error: EDITOR environment variable is not set. editor or vi are not available\n");
    }
}
