package org.pgregent.config;

import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalInt;
import org.pgregent.config.schema.Section;

/**
 * The settings of Patroni's {@code log} section.
 *
 * @param tracesOnlyAtDebug whether only loggers at DEBUG print stack traces; the others append the error to the line
 * @param format a Python {@code %(name)s} format, or for JSON a list of field names and {@code field: alias} mappings
 * @param queue the maximum number of queued records; further records are dropped
 * @param dir the directory of the log file; empty for standard error
 * @param files the number of rotated files to keep
 */
public record LogConfig(
        boolean json,
        String level,
        boolean tracesOnlyAtDebug,
        Object format,
        Optional<String> dateFormat,
        Map<String, Object> staticFields,
        int queue,
        Optional<Path> dir,
        OptionalInt mode,
        int files,
        long fileSize,
        Map<String, String> levels,
        boolean deduplicate) {

    public static final LogConfig DEFAULTS = read(new Section("log", Map.of(), new ArrayList<>()));

    public static LogConfig read(Section section) {
        boolean json = section.textOrDefault("type").equalsIgnoreCase("json");
        Object format = Optional.ofNullable(section.values().get("format"))
                .filter(given -> !String.valueOf(given).isBlank())
                .orElse(section.defaultValue("format"));
        try {
            LogFormat.check(json, format);
        } catch (IllegalArgumentException e) {
            section.problem("format", "cannot be used: " + e.getMessage(), "correct or remove it");
            format = section.defaultValue("format");
        }
        Optional<Path> dir = section.path("dir");
        if (dir.isPresent() && !(Files.isDirectory(dir.get()) && Files.isWritable(dir.get()))) {
            section.problem("dir", "is not a writable directory", "create it and make the agent's user its owner");
        }
        OptionalInt mode =
                section.integer("mode").stream().mapToInt(Long::intValue).findFirst();
        return new LogConfig(
                json,
                section.textOrDefault("level"),
                section.textOrDefault("traceback_level").equalsIgnoreCase("DEBUG"),
                format,
                section.text("dateformat"),
                new LinkedHashMap<>(section.section("static_fields").values()),
                (int) section.integerOrDefault("max_queue_size"),
                dir,
                mode,
                (int) section.integerOrDefault("file_num"),
                section.integerOrDefault("file_size"),
                section.texts("loggers"),
                section.flag("deduplicate_heartbeat_logs"));
    }
}
