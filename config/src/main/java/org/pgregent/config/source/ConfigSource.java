package org.pgregent.config.source;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.BasicFileAttributes;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.stream.Stream;
import org.pgregent.config.schema.ConfigException;
import org.pgregent.config.schema.Document;

/**
 * Reads a YAML file, or a directory's YAML files in name order, and applies the {@code PATRONI_*} variables on top.
 * Without a file, {@code PATRONI_CONFIGURATION} is used alone if it is set.
 */
public final class ConfigSource {

    private ConfigSource() {}

    /**
     * Like {@link #read}, but fails if the file is missing. A reload must not fall back to the environment variables
     * alone.
     */
    public static Document readExisting(Path source, Map<String, String> environment) throws ConfigException {
        if (!Files.exists(source)) {
            throw new ConfigException("the configuration " + source
                    + " does not exist or its directory is not accessible: restore it, or correct the permissions");
        }
        return read(Optional.of(source), environment);
    }

    public static Document read(Optional<Path> source, Map<String, String> environment) throws ConfigException {
        Optional<Path> present = source.filter(Files::exists);
        if (present.isEmpty() && source.isPresent() && !Files.notExists(source.get())) {
            throw new ConfigException("cannot check whether the configuration " + source.get()
                    + " exists: give this user execute permission on its parent directories");
        }
        return read(source, present, environment);
    }

    /**
     * Reads the configuration like {@link #read}, but treats the file as missing, even if it has been created since the
     * caller checked.
     */
    public static Document readWithout(Path missing, Map<String, String> environment) throws ConfigException {
        return read(Optional.of(missing), Optional.empty(), environment);
    }

    private static Document read(Optional<Path> source, Optional<Path> present, Map<String, String> environment)
            throws ConfigException {
        String whole = environment.getOrDefault(EnvironmentVariables.CONFIGURATION, "");
        Document document = Document.EMPTY;
        if (present.isPresent()) {
            for (Path file : files(present.get())) {
                document = document.with(readFile(file), file.getFileName().toString());
            }
        } else if (!whole.isBlank()) {
            document = document.with(
                    mapping(whole, "variable", EnvironmentVariables.CONFIGURATION), EnvironmentVariables.CONFIGURATION);
        }
        if (present.isPresent() || whole.isBlank()) {
            document = EnvironmentVariables.applyTo(document, environment);
        }
        if (document.isEmpty()) {
            throw new ConfigException(emptyConfigMessage(source));
        }
        return LegacyLayouts.upgrade(document);
    }

    private static String emptyConfigMessage(Optional<Path> source) {
        return source.map(path -> Files.exists(path)
                        ? path + " contains no configuration: see 'regent --help' for an example"
                        : "the configuration " + path + " does not exist, and no PATRONI_* variable is set:"
                                + " correct the path")
                .orElse("no configuration file was given, and no PATRONI_* variable is set:"
                        + " specify a file, see 'regent --help'");
    }

    public static List<Path> files(Path source) throws ConfigException {
        if (!Files.isDirectory(source)) {
            return List.of(source);
        }
        try (Stream<Path> entries = Files.list(source)) {
            List<Path> named = entries.filter(file ->
                            file.toString().endsWith(".yml") || file.toString().endsWith(".yaml"))
                    .sorted()
                    .toList();
            List<Path> files = new ArrayList<>();
            for (Path file : named) {
                if (isToBeRead(file)) {
                    files.add(file);
                }
            }
            return files;
        } catch (IOException | UncheckedIOException e) {
            throw new ConfigException("the configuration directory " + source + " cannot be read (" + reason(e)
                    + "): correct the path or its permissions");
        }
    }

    /** Returns true for a regular file. Also true on an I/O error, so that reading the file reports the error. */
    private static boolean isToBeRead(Path file) {
        try {
            return Files.readAttributes(file, BasicFileAttributes.class).isRegularFile();
        } catch (IOException unknown) {
            return true;
        }
    }

    private static Map<String, Object> readFile(Path file) throws ConfigException {
        try {
            return mapping(Files.readString(file), "file", file.toString());
        } catch (IOException e) {
            throw new ConfigException("the configuration file " + file + " cannot be read (" + reason(e)
                    + "): correct the path or its permissions");
        }
    }

    private static Map<String, Object> mapping(String text, String what, String name) throws ConfigException {
        try {
            if (YamlDocument.read(text) instanceof Map<?, ?> map) {
                return Document.strings(map);
            }
            throw new ConfigException("the configuration " + what + " " + name
                    + " is not a mapping of keys to values: use lines such as 'scope: main'");
        } catch (YamlDocument.Malformed e) {
            throw new ConfigException("the configuration " + what + " " + name + " " + e.getMessage());
        }
    }

    private static String reason(Exception e) {
        return e.getClass().getSimpleName().replaceFirst("Exception$", "");
    }
}
