package org.pgregent.core.cluster;

import java.time.Instant;
import java.time.format.DateTimeParseException;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;
import org.pgregent.core.model.NodeName;
import org.pgregent.core.model.QuorumRecovery;
import org.pgregent.core.model.RecoveryNotice;
import org.pgregent.core.model.RecoveryReport;
import org.pgregent.core.model.SystemId;
import org.pgregent.core.model.Timeline;

/**
 * Converts the records of {@code regent recover} to and from JSON. The parsers return empty if any part of a text is
 * invalid.
 */
public final class RecoveryJson {

    /** The file in the quorum's data directory that lists the recoveries that have led to this quorum. */
    public static final String HISTORY_FILE = "recoveries.json";

    /** The file in the quorum's data directory with the notice of the recovery that has removed this node. */
    public static final String REMOVAL_FILE = "removed-by-recovery.json";

    private RecoveryJson() {}

    public static Map<String, Object> fields(RecoveryNotice notice) {
        Map<String, Object> fields =
                Json.ordered("survivor", notice.survivor().value(), "server_id", notice.serverId());
        fields.put("time", notice.time().toString());
        fields.put("proof", notice.proof());
        return fields;
    }

    public static Map<String, Object> fields(RecoveryReport report) {
        Map<String, Object> fields =
                Json.ordered("scope", report.scope(), "name", report.name().value());
        fields.put("state", report.state().name());
        fields.put(
                "notices", report.notices().stream().map(RecoveryJson::fields).toList());
        return fields;
    }

    private static Map<String, Object> fields(QuorumRecovery recovery) {
        Map<String, String> removed = new TreeMap<>();
        recovery.removed().forEach((name, url) -> removed.put(name.value(), url));
        Map<String, Object> fields = fields(recovery.notice());
        fields.put("removed", removed);
        fields.put("system", recovery.system().value());
        fields.put("used_timeline", recovery.usedTimeline().number());
        return fields;
    }

    public static String text(List<QuorumRecovery> history) {
        return Json.spaced(
                Map.of("recoveries", history.stream().map(RecoveryJson::fields).toList()));
    }

    public static Optional<RecoveryNotice> parseNotice(String text) {
        return parse(text, RecoveryJson::notice);
    }

    public static Optional<RecoveryReport> parseReport(String text) {
        return parse(text, RecoveryJson::report);
    }

    public static Optional<List<QuorumRecovery>> parseHistory(String text) {
        return parse(text, fields -> list(fields.get("recoveries"), RecoveryJson::recovery));
    }

    private static <T> Optional<T> parse(String text, Function<Map<?, ?>, T> parser) {
        try {
            return Json.object(text).map(parser);
        } catch (IllegalArgumentException | DateTimeParseException invalid) {
            return Optional.empty();
        }
    }

    private static RecoveryNotice notice(Map<?, ?> fields) {
        return new RecoveryNotice(
                new NodeName(as(String.class, fields.get("survivor"))),
                as(Number.class, fields.get("server_id")).intValue(),
                Instant.parse(as(String.class, fields.get("time"))),
                as(String.class, fields.get("proof")));
    }

    private static RecoveryReport report(Map<?, ?> fields) {
        return new RecoveryReport(
                as(String.class, fields.get("scope")),
                new NodeName(as(String.class, fields.get("name"))),
                RecoveryReport.State.valueOf(as(String.class, fields.get("state"))),
                list(fields.get("notices"), RecoveryJson::notice));
    }

    private static QuorumRecovery recovery(Map<?, ?> fields) {
        SortedMap<NodeName, String> removed = new TreeMap<>();
        Map<?, ?> urls = as(Map.class, fields.get("removed"));
        urls.forEach((name, url) -> removed.put(new NodeName(as(String.class, name)), as(String.class, url)));
        return new QuorumRecovery(
                notice(fields),
                removed,
                new SystemId(as(String.class, fields.get("system"))),
                new Timeline(as(Number.class, fields.get("used_timeline")).longValue()));
    }

    private static <T> List<T> list(@Nullable Object value, Function<Map<?, ?>, T> parser) {
        List<?> items = as(List.class, value);
        return items.stream().map(item -> parser.apply(as(Map.class, item))).toList();
    }

    private static <T> T as(Class<T> type, @Nullable Object value) {
        if (value == null || !type.isInstance(value)) {
            throw new IllegalArgumentException("a field is missing, or is not of type " + type.getSimpleName());
        }
        return type.cast(value);
    }
}
