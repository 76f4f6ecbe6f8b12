package org.pgregent.operations.provisioning;

import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.regex.Pattern;
import org.pgregent.core.model.DynamicConfig;
import org.pgregent.pg.config.BackupSettings;
import org.pgregent.pg.config.PoolerSettings;

/**
 * Divides a lost cluster's dynamic configuration into what a rebuilt cluster keeps and what it does not. Settings
 * that run a program or contact another machine are dropped, because the original cluster may still be running.
 *
 * @param kept the settings that are kept, without PostgreSQL's parameters and rules
 * @param dropped the full names of the other keys
 */
public record InheritedSettings(Map<String, Object> kept, List<String> dropped) {

    private static final String STRICT = "synchronous_mode_strict";

    private static final Pattern KEPT = Pattern.compile("ttl|loop_wait|retry_timeout|failsafe_mode|check_timeline"
            + "|synchronous_(mode|mode_strict|node_count)"
            + "|maximum_lag_on_\\w+|max_timelines_history|primary_race_backoff"
            + "|(primary|master)_(start|stop)_timeout|manage_synchronized_standby_slots"
            + "|member_slots_ttl|(ignore_|permanent_|permanent_replication_)?slots");

    private static final Pattern KEPT_IN_POSTGRESQL =
            Pattern.compile("use_slots|use_pg_rewind|remove_data_directory_on_\\w+");

    /** {@code regent init} handles and reports these keys separately. */
    private static final Set<String> HANDLED_ELSEWHERE = Set.of(
            "postgresql",
            PoolerSettings.KEY,
            "postgresql.parameters",
            "postgresql.pg_hba",
            "postgresql.pg_ident",
            "postgresql." + BackupSettings.KEY);

    /** @param hasStandbys whether the new cluster has more than one database node */
    public static InheritedSettings of(DynamicConfig lost, boolean hasStandbys) {
        List<String> dropped = new ArrayList<>();
        Map<String, Object> kept = select(lost.document(), KEPT, "", dropped);
        kept.put("postgresql", select(lost.section("postgresql"), KEPT_IN_POSTGRESQL, "postgresql.", dropped));
        if (!hasStandbys && kept.remove(STRICT) != null) {
            dropped.add(STRICT + " (a single node could not commit)");
        }
        dropped.removeAll(HANDLED_ELSEWHERE);
        return new InheritedSettings(kept, dropped);
    }

    private static Map<String, Object> select(
            Map<String, Object> section, Pattern wanted, String prefix, List<String> dropped) {
        Map<String, Object> kept = new TreeMap<>();
        section.forEach((key, value) -> {
            if (wanted.matcher(key).matches()) {
                kept.put(key, value);
            } else {
                dropped.add(prefix + key);
            }
        });
        return kept;
    }

    public boolean hasSlots() {
        return !Collections.disjoint(kept.keySet(), Set.of("slots", "permanent_slots", "permanent_replication_slots"));
    }
}
