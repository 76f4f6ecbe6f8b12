package org.pgregent.ctl.console;

import java.time.LocalDateTime;
import java.time.format.DateTimeFormatter;
import java.util.Locale;
import java.util.Optional;
import org.pgregent.core.model.ScheduledTime;
import org.pgregent.ctl.client.CtlException;

/** Parses the times that the user enters for a scheduled restart or switchover. */
public final class ScheduleParser {

    private static final DateTimeFormatter EXAMPLE = DateTimeFormatter.ofPattern("yyyy-MM-dd'T'HH:mm", Locale.ROOT);

    private ScheduleParser() {}

    public static String example(Terminal terminal) {
        return EXAMPLE.format(LocalDateTime.now(terminal.clock()).plusHours(1));
    }

    /** Returns empty for "now" or blank input. A time without a zone is in the local time zone. */
    public static Optional<ScheduledTime> parse(String text, Terminal terminal) throws CtlException {
        if (text.isBlank() || text.equalsIgnoreCase("now")) {
            return Optional.empty();
        }
        String whole = text.matches("\\d{4}-\\d{2}-\\d{2}") ? text + "T00:00" : text;
        ScheduledTime time = ScheduledTime.parse(whole)
                .orElseThrow(() -> new CtlException("Unable to parse scheduled timestamp (" + text
                        + "). It should be in an unambiguous format (e.g. ISO 8601)"));
        return Optional.of(
                time.zone().isPresent()
                        ? time
                        : new ScheduledTime(
                                time.local(),
                                Optional.of(
                                        terminal.clock().getZone().getRules().getOffset(time.local()))));
    }
}
