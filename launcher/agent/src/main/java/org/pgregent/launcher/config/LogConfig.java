package org.pgregent.launcher.config;

import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalInt;

/**
 * What is logged, how and where to; Patroni's section {@code log}.
 *
 * @param json one JSON object a line instead of text
 * @param tracesOnlyAtDebug stack traces are for loggers that log at DEBUG; else the error is one more part of the line
 * @param format a text with Python's {@code %(name)s}, or with json a list of names and {@code name: shown as}
 * @param dateFormat of strftime; empty for {@code 2026-01-31 12:00:00,123}
 * @param staticFields in each line of json
 * @param queue lines in memory that wait for being written; more are lost
 * @param dir folder of the log file; empty for standard error
 * @param mode permissions of the file; empty for what the umask leaves
 * @param files kept of those that became full
 * @param fileSize in bytes
 * @param levels by name of a logger, as the file has them
 * @param deduplicate a heartbeat equal to the one before is left out, at DEBUG too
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

    /** Without any configuration. */
    public static final LogConfig USUAL = read(new Section("log", Map.of(), new ArrayList<>()));

    public static LogConfig read(Section section) {
        boolean json = section.textOrDefault("type").equalsIgnoreCase("json");
        Object format = Optional.ofNullable(section.values().get("format"))
                .filter(given -> !String.valueOf(given).isBlank())
                .orElse(section.fallback("format"));
        try {
            LogFormat.check(json, format);
        } catch (IllegalArgumentException e) {
            section.problem("format", "cannot be used: " + e.getMessage(), "correct it or leave it out");
            format = section.fallback("format");
        }
        Optional<Path> dir = section.path("dir");
        if (dir.isPresent() && !(Files.isDirectory(dir.get()) && Files.isWritable(dir.get()))) {
            section.problem("dir", "is no folder this user may write to", "make it, and give it to the agent's user");
        }
        OptionalInt mode =
                section.whole("mode").stream().mapToInt(Long::intValue).findFirst();
        return new LogConfig(
                json,
                section.textOrDefault("level"),
                section.textOrDefault("traceback_level").equalsIgnoreCase("DEBUG"),
                format,
                section.text("dateformat"),
                new LinkedHashMap<>(section.section("static_fields").values()),
                (int) section.wholeOrDefault("max_queue_size"),
                dir,
                mode,
                (int) section.wholeOrDefault("file_num"),
                section.wholeOrDefault("file_size"),
                section.texts("loggers"),
                section.flag("deduplicate_heartbeat_logs"));
    }
}
