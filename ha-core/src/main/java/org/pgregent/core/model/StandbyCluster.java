package org.pgregent.core.model;

import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import java.util.stream.Stream;

/**
 * The {@code standby_cluster} section of the dynamic configuration. The leader of such a cluster is not a primary: it
 * replicates from a server outside the cluster, the source, or restores WAL from an archive.
 */
public record StandbyCluster(Map<String, Object> section) {

    public static final String KEY = "standby_cluster";

    /**
     * A pgregent-specific setting. It names the timeline whose commits an operator agreed to lose when this cluster was
     * demoted to a standby cluster.
     */
    public static final String DISCARD_TIMELINE = "regent_discard_timeline";

    /** Returns the section if it names a source of WAL. Otherwise the cluster is not a standby cluster. */
    public static Optional<StandbyCluster> of(DynamicConfig config) {
        return Optional.of(new StandbyCluster(config.section(KEY)))
                .filter(given -> Stream.of("host", "port", "restore_command")
                        .anyMatch(key -> given.text(key).isPresent()));
    }

    /** Returns the source, or empty if WAL comes from the archive alone. */
    public Optional<Upstream> source() {
        boolean archiveOnly = text("host").isEmpty() && text("restore_command").isPresent();
        NodeName name = NodeName.describing("remote_member:" + host() + ":" + port());
        return archiveOnly || !Upstream.isValid(host(), port())
                ? Optional.empty()
                : Optional.of(new Upstream(name, host(), port(), "postgres"));
    }

    public boolean discards(Timeline timeline) {
        return text(DISCARD_TIMELINE).equals(Optional.of(timeline.toString()));
    }

    public boolean isSource(Upstream upstream) {
        return source().filter(upstream::hasAddressOf).isPresent();
    }

    private String host() {
        return text("host").orElse("localhost").replaceAll("[\\s\\[\\]]", "");
    }

    private String port() {
        return text("port").orElse("5432").replaceAll("\\s", "");
    }

    /** Returns the replication slot to use on the source. Without this key, no slot is used. */
    public Optional<String> slotName() {
        return text("primary_slot_name");
    }

    /** Returns the recovery parameters that override {@code recovery_conf}. Only the leader delays replay. */
    public Map<String, String> recoveryParameters(boolean leader) {
        Map<String, String> parameters = new TreeMap<>();
        Stream.of("restore_command", "archive_cleanup_command", "recovery_min_apply_delay")
                .filter(name -> leader || !name.equals("recovery_min_apply_delay"))
                .forEach(name -> text(name).ifPresent(value -> parameters.put(name, value)));
        return parameters;
    }

    List<String> warnings() {
        return Upstream.isValid(host(), port())
                ? List.of()
                : List.of(("standby_cluster.port is '%s' and its host is '%s',"
                                + " so the standby leader cannot connect to the source."
                                + " Specify host names or IP addresses, and one port, or one for each host.")
                        .formatted(port(), host()));
    }

    /** As in Patroni, false, 0 and an empty list or object count as absent. */
    private Optional<String> text(String key) {
        return Optional.ofNullable(section.get(key))
                .filter(value -> !List.of(false, 0, List.of(), Map.of()).contains(value))
                .map(Object::toString)
                .filter(value -> !value.isBlank());
    }
}
