package org.pgregent.core.model;

import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.SortedMap;
import java.util.TreeMap;

/**
 * What the cluster wants of PostgreSQL's configuration, from the dynamic configuration; the node's own file is merged over it
 * by the adapter that writes the files.
 *
 * @param parameters GUCs by lower-case name
 * @param dynamic the whole {@code postgresql} section of the dynamic configuration, for what is not a parameter
 * @param hba lines of pg_hba.conf, empty if the configuration does not give any
 * @param synchronous present if the agent manages {@code synchronous_standby_names}; a value of the user is left out then
 */
public record PostgresSettings(
        SortedMap<String, String> parameters,
        Map<String, Object> dynamic,
        List<String> hba,
        Optional<Synchronous> synchronous) {

    /**
     * @param names for a primary whose file has none; a standby gets none
     * @param replace the names replace those in the file, also on a standby, which is about to be promoted then
     * @param strict a server that is to become primary refuses new sessions until it is told to admit them
     * @param key the /sync key, whose members vote in an election
     */
    public record Synchronous(StandbyNames names, boolean replace, boolean strict, Optional<SyncView> key) {

        public Synchronous(StandbyNames names, boolean replace, boolean strict) {
            this(names, replace, strict, Optional.empty());
        }

        /** The names to write to a file that has these. */
        public StandbyNames after(StandbyNames inFile, boolean standby) {
            if (replace) {
                return names;
            }
            return standby ? StandbyNames.NONE : inFile.isEmpty() ? names : inFile;
        }
    }

    public static final PostgresSettings NONE = new PostgresSettings(new TreeMap<>(), Map.of(), List.of());

    public PostgresSettings {
        parameters = Collections.unmodifiableSortedMap(new TreeMap<>(parameters));
        dynamic = Collections.unmodifiableMap(dynamic);
        hba = List.copyOf(hba);
    }

    public PostgresSettings(SortedMap<String, String> parameters, Map<String, Object> dynamic, List<String> hba) {
        this(parameters, dynamic, hba, Optional.empty());
    }

    public PostgresSettings with(Synchronous managed) {
        return new PostgresSettings(parameters, dynamic, hba, Optional.of(managed));
    }

    public boolean isStrict() {
        return synchronous.filter(Synchronous::strict).isPresent();
    }

    /** Whether other nodes may need the vote of this node to be elected. */
    public boolean votes(NodeName node) {
        return synchronous
                .flatMap(Synchronous::key)
                .filter(key -> key.isMember(node))
                .isPresent();
    }

    public boolean replacesNames() {
        return synchronous.filter(Synchronous::replace).isPresent();
    }

    /** A command of the users', if one stands under this key. */
    public Optional<String> command(String key) {
        return Optional.ofNullable(dynamic.get(key)).map(String::valueOf).filter(command -> !command.isBlank());
    }

    /** What is added to the command line of one of PostgreSQL's programs. */
    public List<String> options(ProgramOptions.Program program) {
        return ProgramOptions.of(program, dynamic).accepted();
    }

    /** The same text for the same settings, whatever the names of the synchronous standbys are. */
    public String fingerprint() {
        return Integer.toHexString((parameters + "|" + new TreeMap<>(dynamic) + "|" + hba).hashCode())
                + (synchronous.isPresent() ? "s" : "");
    }
}
