package org.pgregent.launcher.ctl;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.pgregent.launcher.config.Document;
import org.pgregent.launcher.config.YamlDocument;

/** YAML that a person writes: in an editor, in a file, or as one value. */
final class Editor {

    private static final int NOT_FOUND = 127;

    private Editor() {}

    /**
     * What the document is after the person has saved it.
     *
     * @param environment may name the editor: {@code EDITOR}
     */
    static Map<String, Object> edit(String cluster, Map<String, Object> document, Map<String, String> environment)
            throws CtlException {
        try {
            // The JDK makes a temporary file private.
            Path file = Files.createTempFile(cluster.replace('/', '_') + "-config-", ".yaml");
            try {
                Files.writeString(file, Yamls.block(document));
                open(file, environment);
                return mapping(Files.readString(file), "what was edited");
            } finally {
                Files.deleteIfExists(file);
            }
        } catch (IOException e) {
            throw new CtlException("the configuration could not be written to a file for the editor: " + Reasons.of(e));
        }
    }

    private static void open(Path file, Map<String, String> environment) throws IOException, CtlException {
        // The shell, for the variable may hold options.
        String script = "if [ -n \"$EDITOR\" ]; then eval \"exec $EDITOR \\\"\\$1\\\"\"; fi; "
                + "for editor in editor vi; do command -v $editor >/dev/null && exec $editor \"$1\"; done; exit "
                + NOT_FOUND;
        try {
            ProcessBuilder editor = new ProcessBuilder(List.of("sh", "-c", script, "sh", file.toString())).inheritIO();
            editor.environment().remove("EDITOR");
            editor.environment().putAll(environment);
            int code = editor.start().waitFor();
            // The shell says the same of a program that EDITOR names and that is not there,
            // and has told its name already.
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

    /** @param source a file, or {@code -} for the standard input */
    static Map<String, Object> read(String source, Terminal terminal) throws CtlException {
        if (source.equals("-")) {
            return mapping(terminal.rest(), "the standard input");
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
            throw new CtlException(where + " is not a mapping of keys to values: write such as 'ttl: 30'");
        } catch (YamlDocument.Malformed e) {
            throw new CtlException(where + " " + e.getMessage());
        }
    }

    /** The part behind the first =, as YAML; null to remove. */
    static Object value(String setting) throws CtlException {
        try {
            return YamlDocument.read(setting.substring(setting.indexOf('=') + 1));
        } catch (YamlDocument.Malformed e) {
            throw new CtlException("the value of " + setting + " " + e.getMessage());
        }
    }
}
