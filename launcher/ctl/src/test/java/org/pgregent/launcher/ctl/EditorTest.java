package org.pgregent.launcher.ctl;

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

/** Runs {@code edit-config} with a script as the editor. */
class EditorTest {

    private static final String KEY = "/service/bench/config";

    private static final String QUESTION = """
             retry_timeout: 3
            -ttl: 20
            +ttl: 45
            Apply these changes? [y/N]:\s""";

    @TempDir
    private Path folder;

    private Stage stage;
    private String before;

    @BeforeEach
    void prepare() throws Exception {
        stage = new Stage("01-three-nodes", Map.of());
        before = stage.keys().get(KEY);
        assertThat(before).contains("\"ttl\":20");
    }

    private CtlInProcess.Ran edit(String editor, String input) throws Exception {
        stage.environment.put("EDITOR", editor);
        return stage.run(input, "edit-config");
    }

    /** An editor command with an option, as users have it. The script also writes down the path of its file. */
    private String editor(String command) throws IOException {
        Path script = Files.writeString(
                folder.resolve("editor"),
                "#!/bin/sh\n[ \"$1\" = --wait ] || exit 9\necho \"$2\" >" + folder + "/edited\n" + command + "\n");
        Files.setPosixFilePermissions(script, PosixFilePermissions.fromString("rwx------"));
        return script + " --wait";
    }

    @Test
    void whatWasSavedIsApplied() throws Exception {
        CtlInProcess.Ran ran = edit(editor("sed -i 's/^ttl: 20$/ttl: 45/' \"$2\""), "y\n");
        assertThat(ran.exit()).as(ran.toString()).isZero();
        assertThat(ran.stdout()).endsWith(QUESTION + "Configuration changed\n");
        assertThat(stage.keys().get(KEY)).contains("\"ttl\":45").contains("\"max_connections\":50");
        Path edited = Path.of(Files.readString(folder.resolve("edited")).strip());
        assertThat(edited.getFileName().toString()).startsWith("bench-config-").endsWith(".yaml");
        assertThat(edited).doesNotExist();
    }

    @Test
    void whatIsNotConfirmedIsNotApplied() throws Exception {
        CtlInProcess.Ran ran = edit(editor("sed -i 's/^ttl: 20$/ttl: 45/' \"$2\""), "n\n");
        assertThat(ran.exit()).isZero();
        assertThat(ran.stdout()).endsWith(QUESTION);
        assertThat(stage.keys()).containsEntry(KEY, before);
    }

    @Test
    void anUnchangedFileNeedsNoConfirmation() throws Exception {
        CtlInProcess.Ran ran = edit(editor("touch \"$2\""), "");
        assertThat(ran).isEqualTo(new CtlInProcess.Ran(0, "Not changed\n", ""));
        assertThat(stage.keys()).containsEntry(KEY, before);
    }

    @ParameterizedTest
    @CsvSource({"/nonexistent/editor, 127", "nosuch-editor --wait, 127", "false, 1"})
    void anEditorThatFailsIsToldWithItsCode(String editor, int code) throws Exception {
        CtlInProcess.Ran ran = edit(editor, "y\n");
        assertThat(ran).isEqualTo(new CtlInProcess.Ran(1, "", "Error: Editor exited with return code " + code + "\n"));
        assertThat(stage.keys()).containsEntry(KEY, before);
    }

    @Test
    void thereMayBeNoEditorAtAll() throws Exception {
        stage.environment.put("PATH", folder.toString());
        assertThat(edit("", "y\n").stderr())
                .isEqualTo("Error: EDITOR environment variable is not set. editor or vi are not available\n");
    }
}
