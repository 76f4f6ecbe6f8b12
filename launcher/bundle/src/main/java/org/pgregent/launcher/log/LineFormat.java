package org.pgregent.launcher.log;

import ch.qos.logback.classic.spi.ILoggingEvent;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.function.Function;
import java.util.regex.Pattern;
import org.pgregent.config.LogConfig;
import org.pgregent.config.LogFormat;
import org.pgregent.config.LogFormat.Part;
import org.pgregent.core.cluster.Json;

/** Formats a log event as Patroni does: with a Python {@code %(name)s} pattern or as JSON. */
public final class LineFormat {

    private static final Pattern CONTROL = Pattern.compile("[\\p{Cc}&&[^\\n\\t]]");

    private final Function<ILoggingEvent, String> line;

    private LineFormat(Function<ILoggingEvent, String> line) {
        this.line = line;
    }

    public static LineFormat of(LogConfig config) {
        LogRecordFields fields = new LogRecordFields(Strftime.of(config.dateFormat()), config.tracesOnlyAtDebug());
        if (config.json()) {
            Map<String, String> shown = LogFormat.jsonFieldNames(config.format());
            return new LineFormat(event -> json(event, fields, shown, config.staticFields()));
        }
        List<Part> parts = LogFormat.parts(String.valueOf(config.format()));
        return new LineFormat(event -> text(event, fields, parts));
    }

    /** Returns the formatted event without a trailing newline. */
    String of(ILoggingEvent event) {
        return line.apply(event);
    }

    private static String text(ILoggingEvent event, LogRecordFields fields, List<Part> parts) {
        StringBuilder text = new StringBuilder();
        for (Part part : parts) {
            text.append(
                    part.field().isEmpty()
                            ? part.text()
                            : String.format(
                                    Locale.ROOT, part.text(), fit(part.text(), fields.get(part.field(), event))));
        }
        fields.trace(event).ifPresent(trace -> text.append('\n').append(trace));
        // Replace control characters: a message may quote untrusted input, whose escape sequences would reach a
        // terminal.
        return CONTROL.matcher(text).replaceAll("?");
    }

    private static String json(
            ILoggingEvent event, LogRecordFields fields, Map<String, String> shown, Map<String, Object> staticFields) {
        Map<String, Object> record = new LinkedHashMap<>();
        shown.forEach((field, name) -> record.put(name, fields.get(field, event)));
        record.putAll(staticFields);
        fields.trace(event).ifPresent(trace -> record.put("exc_info", trace));
        return Json.spaced(record);
    }

    /** Converts the value to the type that the format specifier needs, as Python's % operator does implicitly. */
    private static Object fit(String conversion, Object value) {
        char kind = conversion.charAt(conversion.length() - 1);
        if (kind == 's' || !(value instanceof Number number)) {
            return kind == 's' ? value : 0;
        }
        return kind == 'd' ? (Object) number.longValue() : (Object) number.doubleValue();
    }
}
