package org.pgregent.core.model;

import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.SortedMap;
import java.util.TreeMap;

/**
 * The PostgreSQL settings from the dynamic configuration. The node's local configuration overrides them later.
 *
 * @param parameters GUCs by lower-case name
 * @param dynamic the other keys of the {@code postgresql} section of the dynamic configuration
 * @param synchronous present if the agent manages synchronous_standby_names; a user-supplied value is then ignored
 */
public record PostgresSettings(
        SortedMap<String, String> parameters,
        Map<String, Object> dynamic,
        List<String> hba,
        Optional<Synchronous> synchronous,
        Replication replication) {

    /**
     * The settings that follow from a node's place in the cluster. They override the user's parameters.
     *
     * @param feedback whether hot_standby_feedback must be on, to retain the catalog rows that logical slots need
     * @param synchronizesSlots whether sync_replication_slots must be on
     * @param holdsConsumers whether synchronized_standby_slots must list the slots of the synchronous standbys
     */
    public record Replication(
            Optional<StandbyCluster> standbyCluster,
            boolean standbyLeader,
            boolean feedback,
            boolean synchronizesSlots,
            boolean holdsConsumers) {

        public static final Replication NONE = new Replication(Optional.empty(), false, false, false, false);
    }

    /**
     * How the agent writes synchronous_standby_names to the configuration file.
     *
     * @param names the value for a primary whose configuration file has none
     * @param replace whether to overwrite the value in the file, even on a standby (which is about to be promoted)
     * @param strict whether a server that becomes primary refuses new sessions until the agent admits them
     */
    public record Synchronous(StandbyNames names, boolean replace, boolean strict, Optional<SyncView> key) {

        public Synchronous(StandbyNames names, boolean replace, boolean strict) {
            this(names, replace, strict, Optional.empty());
        }

        /**
         * Returns the synchronous_standby_names to write, given the current value in the configuration file. In strict
         * mode a standby gets the placeholder, because its checkpointer may be too busy to load a value at the
         * promotion.
         */
        public StandbyNames after(StandbyNames inFile, boolean standby) {
            if (replace) {
                return names;
            }
            if (standby) {
                return strict ? StandbyNames.parse(StandbyNames.PLACEHOLDER) : StandbyNames.NONE;
            }
            return inFile.isEmpty() ? names : inFile;
        }
    }

    public static final PostgresSettings NONE = new PostgresSettings(new TreeMap<>(), Map.of(), List.of());

    public PostgresSettings {
        parameters = Collections.unmodifiableSortedMap(new TreeMap<>(parameters));
        dynamic = Collections.unmodifiableMap(dynamic);
        hba = List.copyOf(hba);
    }

    public PostgresSettings(SortedMap<String, String> parameters, Map<String, Object> dynamic, List<String> hba) {
        this(parameters, dynamic, hba, Optional.empty(), Replication.NONE);
    }

    public PostgresSettings with(Synchronous managed) {
        return new PostgresSettings(parameters, dynamic, hba, Optional.of(managed), replication);
    }

    public PostgresSettings with(Replication place) {
        return new PostgresSettings(parameters, dynamic, hba, synchronous, place);
    }

    /**
     * Returns the settings for cloning from a source outside the cluster, which has its own replica creation methods.
     */
    public PostgresSettings forCloning(Optional<Upstream> source) {
        Optional<StandbyCluster> standby =
                replication.standbyCluster().filter(given -> given.source().equals(source));
        List<String> methods =
                standby.map(given -> ReplicaMethod.names(given.section())).orElse(List.of());
        boolean hasNoMethodOrSource = methods.isEmpty() && source.isEmpty();
        return standby.isEmpty() || hasNoMethodOrSource ? this : withReplicaMethods(methods);
    }

    /** Replaces create_replica_methods. An empty list stands for pg_basebackup alone. */
    public PostgresSettings withReplicaMethods(List<String> methods) {
        Map<String, Object> changed = new TreeMap<>(dynamic);
        changed.put("create_replica_methods", methods);
        return new PostgresSettings(parameters, changed, hba, synchronous, replication);
    }

    /** Returns the role whose role-specific settings and callback arguments apply. */
    public Role role(boolean standby) {
        return !standby ? Role.PRIMARY : replication.standbyLeader() ? Role.STANDBY_LEADER : Role.REPLICA;
    }

    public boolean isStrict() {
        return synchronous.filter(Synchronous::strict).isPresent();
    }

    /** Whether the node is in the /sync key, so that other nodes may need its vote in a leader election. */
    public boolean votes(NodeName node) {
        return synchronous
                .flatMap(Synchronous::key)
                .filter(key -> key.isMember(node))
                .isPresent();
    }

    public boolean replacesNames() {
        return synchronous.filter(Synchronous::replace).isPresent();
    }

    public Optional<String> command(String key) {
        return Optional.ofNullable(dynamic.get(key)).map(String::valueOf).filter(command -> !command.isBlank());
    }

    public List<String> options(ProgramOptions.Program program) {
        return ProgramOptions.of(program, dynamic).accepted();
    }

    /** Returns a hash for detecting configuration changes. It does not depend on which standbys are synchronous. */
    public String fingerprint() {
        return Integer.toHexString(
                        (parameters + "|" + new TreeMap<>(dynamic) + "|" + hba + "|" + replication).hashCode())
                + synchronous.map(managed -> managed.strict() ? "S" : "s").orElse("");
    }
}
