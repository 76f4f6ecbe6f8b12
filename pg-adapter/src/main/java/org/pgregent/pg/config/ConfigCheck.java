package org.pgregent.pg.config;

import java.math.BigDecimal;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.Optional;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.pgregent.core.port.PostgresException;
import org.pgregent.host.Deadline;
import org.pgregent.pg.process.Commands;
import org.pgregent.pg.process.Programs;

/** Validates a configuration with {@code postgres -C}, so that an unknown or invalid parameter cannot block startup. */
public final class ConfigCheck {

    private static final Pattern PARAMETER_ERROR =
            Pattern.compile("(?:LOG|WARNING|ERROR|FATAL): +(.*parameter \"([^\"]+)\".*)");
    /** Matches the file name and line in PostgreSQL's errors, which the agent omits because the file is temporary. */
    private static final Pattern FILE_LOCATION = Pattern.compile(" in file \"[^\"]*\" line \\d+");

    private static final Pattern HINT_OR_DETAIL = Pattern.compile("(?:HINT|DETAIL): +(.*)");
    private static final Pattern RANGE =
            Pattern.compile("(\\S+)(?: (\\S+))? is outside the valid range for parameter \"[^\"]+\""
                    + " \\((\\S+)(?: \\S+)? \\.\\. (\\S+?)(?: \\S+)?\\)");

    /** Options that force English messages on stderr, whatever logging the checked file configures. */
    private static final List<String> LOG_OPTIONS = List.of(
            "--log_destination=stderr",
            "--logging_collector=off",
            "--log_min_messages=warning",
            "--log_error_verbosity=default",
            "--log_line_prefix=",
            "--lc_messages=C");

    private final Programs programs;
    private final Path dataDir;

    public ConfigCheck(Programs programs, Path dataDir) {
        this.programs = programs;
        this.dataDir = dataDir;
    }

    /**
     * @param name the parameter in lower case; empty if the error is not about a parameter
     * @param reason the server's message, which may contain the value
     * @param nearest the closest valid value, if the given value is out of range
     */
    record ParameterError(String name, String reason, Optional<Limit> nearest) {}

    record Limit(String value, boolean isLeast) {}

    List<ParameterError> findErrors(Path file, Deadline deadline) throws PostgresException, InterruptedException {
        List<String> command = new ArrayList<>(
                List.of(programs.find("postgres").toString(), "-D", dataDir.toString(), "--config-file=" + file));
        command.addAll(LOG_OPTIONS);
        command.addAll(List.of("-C", "port"));
        Commands.Result result = Commands.runChildless(command, deadline);
        if (result.isSuccess()) {
            return List.of();
        }
        List<ParameterError> errors = read(result.lines());
        return errors.isEmpty() ? List.of(new ParameterError("", result.outputTail(), Optional.empty())) : errors;
    }

    static List<ParameterError> read(List<String> lines) {
        List<ParameterError> errors = new ArrayList<>();
        for (int i = 0; i < lines.size(); i++) {
            Matcher m = PARAMETER_ERROR.matcher(lines.get(i));
            if (m.find()) {
                Matcher further = HINT_OR_DETAIL.matcher(i + 1 < lines.size() ? lines.get(i + 1) : "");
                String message = FILE_LOCATION.matcher(m.group(1)).replaceAll("");
                String reason = further.find() ? message + ": " + further.group(1) : message;
                errors.add(new ParameterError(m.group(2).toLowerCase(Locale.ROOT), reason, nearest(m.group(1))));
            }
        }
        return errors;
    }

    private static Optional<Limit> nearest(String message) {
        Matcher m = RANGE.matcher(message);
        // PostgreSQL also reports Infinity as out of range.
        if (!m.find() || !m.group(1).matches("-?[\\d.]+(e[+-]?\\d{1,3})?")) {
            return Optional.empty();
        }
        String unit = Optional.ofNullable(m.group(2)).orElse("");
        boolean low = new BigDecimal(m.group(1)).compareTo(new BigDecimal(m.group(3))) < 0;
        String limit = m.group(low ? 3 : 4);
        return Optional.of(new Limit(new GucType("real", unit).human(limit), low));
    }
}
