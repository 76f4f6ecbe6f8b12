package org.pgregent.core.cluster;

import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.function.Predicate;
import org.pgregent.core.decide.Action.StatusUpdate;
import org.pgregent.core.model.ClusterView;
import org.pgregent.core.model.ClusterView.LeaderView;
import org.pgregent.core.model.DrainKey;
import org.pgregent.core.model.DynamicConfig;
import org.pgregent.core.model.Evidence;
import org.pgregent.core.model.FailoverRequest;
import org.pgregent.core.model.FailsafeMap;
import org.pgregent.core.model.GenerationKey;
import org.pgregent.core.model.GenerationKeyFormat;
import org.pgregent.core.model.HistoryEntry;
import org.pgregent.core.model.Lsn;
import org.pgregent.core.model.MemberView;
import org.pgregent.core.model.NodeName;
import org.pgregent.core.model.StatusView;
import org.pgregent.core.model.SyncView;
import org.pgregent.core.model.Timeline;
import org.pgregent.core.model.Versioned;
import org.pgregent.dcs.spi.DcsSnapshot;
import org.pgregent.dcs.spi.DcsSnapshot.Entry;

/** Maps the cluster's DCS keys below one base path to views, and renders the values to write. Does no I/O. */
public final class ClusterLayout {

    /** The Patroni version that we publish in the member key. Patroni nodes and tools enable features based on it. */
    public static final String CONTRACT_VERSION = "4.1.5";

    private static final String NO_DRAIN = "regent_no_drain";
    private static final String ACCEPT_LOSS = "regent_accept_data_loss";

    private final String base;

    /** Creates the layout for the cluster's DCS path, such as {@code /service/main}. */
    public ClusterLayout(String basePath) {
        String collapsed = ("/" + basePath).replaceAll("/+", "/");
        this.base = collapsed.endsWith("/") ? collapsed.substring(0, collapsed.length() - 1) : collapsed;
    }

    public String base() {
        return base;
    }

    public String leader() {
        return base + "/leader";
    }

    public String initialize() {
        return base + "/initialize";
    }

    public String config() {
        return base + "/config";
    }

    public String status() {
        return base + "/status";
    }

    public String history() {
        return base + "/history";
    }

    public String failover() {
        return base + "/failover";
    }

    public String sync() {
        return base + "/sync";
    }

    public String failsafe() {
        return base + "/failsafe";
    }

    /** A pgregent-specific key, which Patroni ignores. */
    public String drain() {
        return base + "/regent_drain";
    }

    /** A pgregent-specific key with the time, in milliseconds, at which an operator last removed this cluster. */
    public String removed() {
        return base + "/regent_removed";
    }

    /** A pgregent-specific key; see {@link GenerationKey}. */
    public String generation() {
        return base + "/regent_generation";
    }

    public String member(NodeName name) {
        return base + "/members/" + name.value();
    }

    /** Returns the keys whose change triggers an HA cycle. Member keys and /status change too often for that. */
    public Set<String> watchedKeys() {
        return Set.of(leader(), initialize(), config(), failover(), sync(), failsafe(), drain(), generation());
    }

    /** Parses a DCS snapshot. {@code readNanos} is the monotonic time just before the read was sent. */
    public ClusterView parse(DcsSnapshot snapshot, long readNanos) {
        return parse(snapshot, readNanos, ClusterView.UNKNOWN, key -> false);
    }

    /** Takes the large JSON documents from the previous view if their keys are unchanged, as in most HA cycles. */
    ClusterView parse(DcsSnapshot snapshot, long readNanos, ClusterView previous, Predicate<String> unchanged) {
        return new ClusterView(
                true,
                readNanos,
                Optional.empty(),
                text(snapshot, initialize()),
                unchanged.test(config())
                        ? previous.config()
                        : snapshot.get(config())
                                .map(e -> new Versioned<>(
                                        new DynamicConfig(Json.object(e.text()).orElse(Map.of())), version(e))),
                snapshot.get(leader())
                        .filter(e -> NodeName.isValid(e.text()))
                        .map(e -> new LeaderView(new NodeName(e.text()), e.leaseId(), version(e))),
                members(snapshot, previous, unchanged),
                unchanged.test(status()) ? previous.status() : status(snapshot),
                snapshot.get(failover()).map(e -> new Versioned<>(parseFailover(e.text()), version(e))),
                unchanged.test(sync()) ? previous.sync() : sync(snapshot),
                unchanged.test(failsafe())
                        ? previous.failsafe()
                        : snapshot.get(failsafe())
                                .map(e -> new Versioned<>(
                                        FailsafeMap.of(Json.object(e.text()).orElse(Map.of())), version(e))),
                unchanged.test(history())
                        ? previous.history()
                        : snapshot.get(history()).map(e -> new Versioned<>(parseHistory(e.text()), version(e))),
                snapshot.get(drain()).map(e -> new Versioned<>(parseDrain(e.text()), version(e))),
                snapshot.get(generation()).map(e -> new Versioned<>(generationKey(e.text()), version(e))),
                snapshot.get(removed())
                        .filter(e -> e.text().matches("[0-9]{1,18}"))
                        .map(e -> Evidence.ofRemoval(Long.parseLong(e.text())))
                        .orElse(Evidence.NONE),
                false);
    }

    private static Optional<Versioned<String>> text(DcsSnapshot snapshot, String key) {
        return snapshot.get(key).map(e -> new Versioned<>(e.text(), version(e)));
    }

    private static String version(Entry entry) {
        return entry.version().token();
    }

    private List<MemberView> members(DcsSnapshot snapshot, ClusterView previous, Predicate<String> unchanged) {
        String prefix = base + "/members/";
        List<MemberView> members = new ArrayList<>();
        snapshot.entries().forEach((key, entry) -> {
            if (key.startsWith(prefix) && NodeName.isValid(key.substring(prefix.length()))) {
                NodeName name = new NodeName(key.substring(prefix.length()));
                members.add(previous.member(name)
                        .filter(known -> unchanged.test(key))
                        .orElseGet(() -> new MemberView(
                                name,
                                Json.object(entry.text()).orElseGet(() -> legacyMember(entry.text())),
                                entry.leaseId(),
                                version(entry))));
            }
        });
        return members;
    }

    /** Parses the member key of very old Patroni versions: a URL whose application_name is the REST API URL. */
    private static Map<String, Object> legacyMember(String text) {
        Map<String, Object> fields = new LinkedHashMap<>();
        int query = text.indexOf("?application_name=");
        if (text.startsWith("postgres") && query > 0) {
            fields.put("conn_url", text.substring(0, query));
            fields.put("api_url", text.substring(query + "?application_name=".length()));
        }
        return fields;
    }

    private Optional<Versioned<SyncView>> sync(DcsSnapshot snapshot) {
        return snapshot.get(sync())
                .map(entry ->
                        new Versioned<>(SyncView.of(Json.object(entry.text()).orElse(Map.of())), version(entry)));
    }

    /** Parses the /status key. Falls back to /optime/leader, where old Patroni versions write only the WAL position. */
    private Optional<Versioned<StatusView>> status(DcsSnapshot snapshot) {
        Optional<Entry> entry = snapshot.get(status());
        if (entry.isPresent()) {
            // Return the key even if its JSON is invalid, because a conditional write needs its version.
            return Optional.of(new Versioned<>(
                    new StatusView(Json.object(entry.get().text()).orElse(Map.of())), version(entry.get())));
        }
        return snapshot.get(base + "/optime/leader")
                .filter(e -> e.text().matches("[0-9]{1,19}"))
                .map(e -> new Versioned<>(
                        new StatusView(Map.of("optime", Long.parseUnsignedLong(e.text()))), NO_STATUS_KEY));
    }

    /** The placeholder version of a status that was read from /optime/leader because /status is missing. */
    private static final String NO_STATUS_KEY = "";

    private static List<HistoryEntry> parseHistory(String text) {
        List<HistoryEntry> entries = new ArrayList<>();
        for (Object line : Json.array(text).orElse(List.of())) {
            if (line instanceof List<?> fields
                    && fields.size() >= 3
                    && Timeline.of(fields.get(0)).isPresent()
                    && fields.get(1) instanceof Number lsn) {
                entries.add(new HistoryEntry(
                        Timeline.of(fields.get(0)).get(),
                        new Lsn(lsn.longValue()),
                        String.valueOf(fields.get(2)),
                        fields.size() > 3 ? Optional.of(String.valueOf(fields.get(3))) : Optional.empty(),
                        fields.size() > 4 ? Optional.of(String.valueOf(fields.get(4))) : Optional.empty()));
            }
        }
        return entries;
    }

    /** Parses the /failover key: a JSON object or the legacy {@code leader:candidate}. Other text is ignored. */
    private static FailoverRequest parseFailover(String text) {
        Optional<Map<String, Object>> fields = Json.object(text);
        if (fields.isPresent()) {
            return new FailoverRequest(
                    text(fields.get(), "leader"),
                    text(fields.get(), "member"),
                    text(fields.get(), "scheduled_at"),
                    !fields.get().containsKey(NO_DRAIN),
                    fields.get().containsKey(ACCEPT_LOSS));
        }
        int colon = text.indexOf(':');
        return colon < 0 || text.startsWith("{") || text.startsWith("[") || text.startsWith("\"")
                ? FailoverRequest.NONE
                : new FailoverRequest(
                        name(text.substring(0, colon)), name(text.substring(colon + 1)), Optional.empty());
    }

    private static Optional<String> text(Map<String, Object> fields, String key) {
        return Optional.ofNullable(fields.get(key)).map(Object::toString).flatMap(ClusterLayout::name);
    }

    private static Optional<String> name(String text) {
        return Optional.of(text.strip()).filter(s -> !s.isEmpty());
    }

    public byte[] renderFailover(FailoverRequest request) {
        Map<String, Object> fields = new LinkedHashMap<>();
        request.leader().ifPresent(name -> fields.put("leader", name));
        request.candidate().ifPresent(name -> fields.put("member", name));
        request.scheduledAt().ifPresent(at -> fields.put("scheduled_at", at));
        if (!request.drain()) {
            fields.put(NO_DRAIN, "true");
        }
        if (request.acceptsLoss()) {
            fields.put(ACCEPT_LOSS, "true");
        }
        return Json.write(fields);
    }

    private static DrainKey parseDrain(String text) {
        Map<String, Object> fields = Json.object(text).orElse(Map.of());
        long millis = fields.get("timeout_ms") instanceof Number n ? n.longValue() : 0;
        return new DrainKey(
                text(fields, "leader").orElse(""),
                Duration.ofMillis(Math.min(millis, DrainKey.TIMEOUT_MAX.toMillis())));
    }

    public byte[] renderDrain(DrainKey key) {
        return Json.write(new TreeMap<>(
                Map.of("leader", key.leader(), "timeout_ms", key.timeout().toMillis())));
    }

    public byte[] renderFailsafe(FailsafeMap map) {
        return Json.write(map.apiUrls());
    }

    public byte[] renderHistory(List<HistoryEntry> entries) {
        List<List<Object>> lines = new ArrayList<>();
        for (HistoryEntry entry : entries) {
            List<Object> line = new ArrayList<>();
            line.add(entry.timeline().number());
            line.add(entry.switchPoint().bytes());
            line.add(entry.reason());
            entry.timestamp().ifPresent(line::add);
            entry.newLeader().ifPresent(line::add);
            lines.add(line);
        }
        return Json.write(lines);
    }

    /**
     * Renders the /status key with the number of the timeline that is about to begin. The slot positions are removed:
     * they may lie beyond the switch point, and a standby that advanced its slots to them would skip new changes.
     */
    public byte[] renderStatus(Timeline next, Optional<StatusView> previous) {
        Map<String, Object> fields = new LinkedHashMap<>();
        previous.ifPresent(p -> fields.putAll(p.fields()));
        fields.remove("slots");
        fields.put(StatusView.TIMELINE, next.number());
        return Json.write(fields);
    }

    /** Renders the /status key. Keeps unknown fields, and slots and retain_slots if the update has neither. */
    public byte[] renderStatus(StatusUpdate update, Optional<StatusView> previous) {
        Map<String, Object> fields = new LinkedHashMap<>();
        update.optime().ifPresent(lsn -> fields.put("optime", lsn.bytes()));
        if (!update.slots().isEmpty()) {
            Map<String, Object> slots = new LinkedHashMap<>();
            update.slots().forEach((name, lsn) -> slots.put(name, lsn.bytes()));
            fields.put("slots", slots);
        }
        if (!update.retainSlots().isEmpty()) {
            fields.put("retain_slots", update.retainSlots());
        }
        previous.ifPresent(p -> p.fields().forEach(fields::putIfAbsent));
        if (update.retainSlots().isEmpty() && !update.slots().isEmpty()) {
            // The last slot to retain has expired. If it stayed in the list, it would retain WAL on all nodes forever.
            fields.remove("retain_slots");
        }
        fields.keySet().removeAll(StatusView.LEADER_FIELDS);
        fields.putAll(update.leaderFields());
        return Json.write(fields);
    }

    public byte[] renderObject(Map<String, ?> fields) {
        return Json.write(fields);
    }

    public byte[] renderText(String text) {
        return text.getBytes(StandardCharsets.UTF_8);
    }

    private static GenerationKey generationKey(String text) {
        if (text.isBlank()) {
            return GenerationKey.NONE;
        }
        return Json.object(text)
                .map(GenerationKeyFormat::read)
                .orElseGet(() -> GenerationKey.unreadable("it is not a JSON object"));
    }
}
