package org.pgregent.ctl.console;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.pgregent.config.schema.Document;
import org.pgregent.config.source.YamlDocument;
import org.pgregent.ctl.client.CtlException;
import org.pgregent.host.net.FailureMessages;

/** Reads YAML that the user supplies in an editor, in a file, or as an option value. */
public final class Editor {

    private static final int NOT_FOUND = 127;

    private Editor() {}

    /** Opens the document in {@code $EDITOR} and returns the saved result. */
    public static Map<String, Object> edit(
            String cluster, Map<String, Object> document, Map<String, String> environment) throws CtlException {
        try {
            // Other users cannot read the configuration here: createTempFile grants access only to the owner.
            Path file = Files.createTempFile(cluster.replace('/', '_') + "-config-", ".yaml");
            try {
                Files.writeString(file, Yamls.block(document));
                open(file, environment);
                return mapping(Files.readString(file), "the edited configuration");
            } finally {
                Files.deleteIfExists(file);
            }
        } catch (IOException e) {
            throw new CtlException(
                    "the configuration could not be written to a file for the editor: " + FailureMessages.of(e));
        }
    }

    private static void open(Path file, Map<String, String> environment) throws IOException, CtlException {
        // Start the editor through a shell, because EDITOR may contain options.
        String script = "if [ -n \"$EDITOR\" ]; then eval \"exec $EDITOR \\\"\\$1\\\"\"; fi; "
                + "for editor in editor vi; do command -v $editor >/dev/null && exec $editor \"$1\"; done; exit "
                + NOT_FOUND;
        try {
            ProcessBuilder editor = new ProcessBuilder(List.of("sh", "-c", script, "sh", file.toString())).inheritIO();
            editor.environment().remove("EDITOR");
            editor.environment().putAll(environment);
            int code = editor.start().waitFor();
            // Report "no editor" only if EDITOR is unset: the shell also exits with 127 if EDITOR names a missing
            // program.
            if (code == NOT_FOUND && environment.getOrDefault("EDITOR", "").isEmpty()) {
                throw new CtlException("EDITOR environment variable is not set. editor or vi are not available");
            }
            if (code != 0) {
                throw new CtlException("Editor exited with return code " + code);
            }
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            throw new CtlException.Aborted();
        }
    }

    public static Map<String, Object> read(String source, Terminal terminal) throws CtlException {
        if (source.equals("-")) {
            return mapping(terminal.readRemaining(), "standard input");
        }
        try {
            return mapping(Files.readString(Path.of(source)), source);
        } catch (IOException e) {
            throw new CtlException(source + " cannot be read (" + e.getClass().getSimpleName()
                    + "): correct the path or its permissions");
        }
    }

    private static Map<String, Object> mapping(String text, String where) throws CtlException {
        try {
            if (Optional.ofNullable(YamlDocument.read(text)).orElse(Map.of()) instanceof Map<?, ?> map) {
                return Document.strings(map);
            }
            throw new CtlException(where + " is not a YAML mapping: use key-value pairs such as 'ttl: 30'");
        } catch (YamlDocument.Malformed e) {
            throw new CtlException(where + " " + e.getMessage());
        }
    }

    /** Parses the value of a KEY=VALUE argument as YAML. A null result means that the key is to be removed. */
    public static Object value(String setting) throws CtlException {
        try {
            return YamlDocument.read(setting.substring(setting.indexOf('=') + 1));
        } catch (YamlDocument.Malformed e) {
            throw new CtlException("the value of " + setting + " " + e.getMessage());
        }
    }
}
