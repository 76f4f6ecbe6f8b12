package org.pgregent.ctl.console;

import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.stream.Collectors;
import org.pgregent.ctl.client.ClusterState;
import org.pgregent.ctl.client.Member;
import org.pgregent.ctl.console.Listing.Column;

/** Renders the table of a cluster's members in patronictl's layout. It does no I/O. */
public final class MemberTable {

    private static final long MEGABYTE = 1 << 20;
    private static final int REASON_MAX = 50;
    private static final String PENDING = "Pending restart";
    private static final String REASON = "Pending restart reason";
    private static final String SCHEDULED = "Scheduled restart";
    private static final String TAGS = "Tags";
    private static final List<String> OPTIONAL_COLUMNS = List.of(PENDING, REASON, SCHEDULED, TAGS);

    private static final List<Column> FIXED_COLUMNS = List.of(
            Column.left("Member"),
            Column.left("Host"),
            Column.left("Role"),
            Column.left("State"),
            Column.right("TL"),
            Column.right("Receive LSN"),
            new Column("Receive Lag", "Lag", true),
            Column.right("Replay LSN"),
            new Column("Replay Lag", "Lag", true));

    private final ClusterState cluster;

    public MemberTable(ClusterState cluster) {
        this.cluster = cluster;
    }

    public String list(Format format, boolean extended) {
        List<Member> sorted = cluster.members().stream()
                .sorted(Comparator.comparing(Member::name))
                .toList();
        boolean pretty = format == Format.pretty;
        List<Map<String, Object>> rows = new ArrayList<>();
        sorted.forEach(member -> rows.add(row(member, member.name(), pretty)));
        Listing listing = listing(rows, extended, !pretty);
        return pretty ? listing.pretty(Optional.of(title()), false) + footer() : listing.text(format, Optional.empty());
    }

    /** Renders the replication tree, with each standby below its upstream member. */
    public String tree() {
        List<Map<String, Object>> rows = new ArrayList<>();
        Set<String> done = new HashSet<>();
        Optional<Member> leader = cluster.leader();
        leader.ifPresent(member -> {
            done.add(member.name());
            rows.add(row(member, member.name(), true));
        });
        branches(leader.map(Member::name).orElse(""), "", done, rows);
        // Append the members that are not connected to the leader, because their replicatefrom tags form a cycle.
        cluster.members().stream()
                .filter(member -> !done.contains(member.name()))
                .forEach(member -> rows.add(row(member, "+ " + member.name(), true)));
        return listing(rows, false, false).pretty(Optional.of(title()), true) + footer();
    }

    private void branches(String upstream, String indent, Set<String> done, List<Map<String, Object>> rows) {
        cluster.members().stream()
                .sorted(Comparator.comparing(Member::name))
                .filter(member -> !member.leads() && source(member).equals(upstream))
                .forEach(member -> {
                    if (done.add(member.name())) {
                        rows.add(row(member, indent + "+ " + member.name(), true));
                        branches(member.name(), indent + "  ", done, rows);
                    }
                });
    }

    /** Returns the upstream member: the standby named by the replicatefrom tag if it exists, otherwise the leader. */
    private String source(Member member) {
        return Optional.ofNullable(member.tags().get("replicatefrom"))
                .flatMap(name -> cluster.member(name.toString()))
                .filter(other -> !other.leads() && !other.name().equals(member.name()))
                .or(cluster::leader)
                .map(Member::name)
                .orElse("");
    }

    private Listing listing(List<Map<String, Object>> rows, boolean extended, boolean withCluster) {
        List<Column> columns = new ArrayList<>(FIXED_COLUMNS);
        if (withCluster) {
            columns.add(0, Column.left("Cluster"));
        }
        OPTIONAL_COLUMNS.stream()
                .filter(title -> extended || rows.stream().anyMatch(row -> row.containsKey(title)))
                .forEach(title -> columns.add(Column.left(title)));
        Listing listing = new Listing(columns);
        rows.forEach(listing::add);
        return listing;
    }

    private Map<String, Object> row(Member member, String name, boolean pretty) {
        Map<String, Object> row = new LinkedHashMap<>();
        row.put("Cluster", cluster.scope());
        row.put("Member", name);
        row.put("Host", host(member));
        row.put("Role", role(member));
        row.put("State", member.text("state").orElse("unknown"));
        member.number("timeline").ifPresent(timeline -> row.put("TL", timeline));
        if (!member.leads()) {
            positions(member, row);
        }
        if (Boolean.TRUE.equals(member.fields().get("pending_restart"))) {
            row.put(PENDING, "*");
        }
        put(row, REASON, reasons(member, pretty));
        put(row, SCHEDULED, scheduled(member));
        if (!member.tags().isEmpty()) {
            row.put(TAGS, member.tags());
        }
        return row;
    }

    private static void put(Map<String, Object> row, String title, String text) {
        if (!text.isEmpty()) {
            row.put(title, text);
        }
    }

    /** Returns the Host cell. Ports are shown for all members or for none, which keeps the column readable. */
    private String host(Member member) {
        String host = member.host().orElse("");
        boolean ports = cluster.members().stream().anyMatch(each -> each.port() != 5432)
                || cluster.members().stream().map(Member::host).distinct().count()
                        < cluster.members().size();
        return ports && !host.isEmpty()
                ? (host.indexOf(':') >= 0 ? "[" + host + "]" : host) + ":" + member.port()
                : host;
    }

    /** Formats the role for display; for example, {@code sync_standby} becomes "Sync Standby". */
    private static String role(Member member) {
        return List.of(member.role().split("_")).stream()
                .filter(word -> !word.isEmpty())
                .map(word -> Character.toUpperCase(word.charAt(0)) + word.substring(1))
                .collect(Collectors.joining(" "));
    }

    /**
     * Adds the LSN and lag cells. Old Patroni versions report only one LSN per member, which is shown as the received
     * LSN if the member is streaming, and otherwise as the replayed LSN.
     */
    private static void positions(Member member, Map<String, Object> row) {
        boolean onlyOne = member.number("lag").isPresent()
                && member.number("receive_lag").isEmpty()
                && member.number("replay_lag").isEmpty();
        boolean streams = member.text("state").filter("streaming"::equals).isPresent();
        position(member, onlyOne && streams ? "" : "receive_", "Receive", row);
        position(member, onlyOne && !streams ? "" : "replay_", "Replay", row);
    }

    private static void position(Member member, String prefix, String title, Map<String, Object> row) {
        row.put(title + " LSN", member.text(prefix + "lsn").orElse("unknown"));
        member.number(prefix + "lag")
                .ifPresent(bytes -> row.put(title + " Lag", (long) Math.rint((double) bytes / MEGABYTE)));
    }

    private static String reasons(Member member, boolean pretty) {
        return member.map("pending_restart_reason").entrySet().stream()
                .map(reason -> reason(reason.getKey(), reason.getValue(), pretty))
                .collect(Collectors.joining("\n"));
    }

    private static String reason(String name, Object change, boolean pretty) {
        Map<?, ?> values = change instanceof Map<?, ?> map ? map : Map.of();
        String line = name + ": " + values.get("old_value") + "->" + values.get("new_value");
        return pretty && line.length() > REASON_MAX ? name + ": [hidden - too long]" : line;
    }

    private static String scheduled(Member member) {
        Map<String, Object> restart = member.map("scheduled_restart");
        Object version = restart.get("postgres_version");
        return restart.getOrDefault("schedule", "") + (version == null ? "" : " if version < " + version);
    }

    private String title() {
        String state = cluster.initialize()
                .map(id -> id.isEmpty() ? "initializing" : id)
                .orElse("uninitialized");
        return cluster.group()
                .map(group -> " Citus cluster: " + cluster.scope() + " (group: " + group + ", " + state + ") ")
                .orElse(" Cluster: " + cluster.scope() + " (" + state + ") ");
    }

    private String footer() {
        StringBuilder footer = new StringBuilder(cluster.paused() ? "\n Maintenance mode: on" : "");
        cluster.planned().ifPresent(plan -> {
            footer.append("\n Switchover scheduled at: ").append(plan.at());
            plan.from().ifPresent(name -> footer.append("\n")
                    .append(" ".repeat(20))
                    .append("from: ")
                    .append(name));
            plan.to().ifPresent(name -> footer.append("\n")
                    .append(" ".repeat(22))
                    .append("to: ")
                    .append(name));
        });
        return footer.toString();
    }
}
