package org.pgregent.config;

import java.util.ArrayList;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;
import org.pgregent.core.model.AgentRestart;
import org.pgregent.core.model.StandbyCluster;

/**
 * Knows the settings of the dynamic configuration that cannot run a program, reveal data or admit a user. Every other
 * setting counts as privileged, including those that a later version of PostgreSQL or of this agent adds.
 */
public final class HarmlessSettings {

    private static final Pattern AGENT =
            Pattern.compile("ttl|loop_wait|retry_timeout|pause|failsafe_mode|check_timeline"
                    + "|synchronous_(mode|mode_strict|node_count)"
                    + "|manage_synchronized_standby_slots|member_slots_ttl|ignore_slots"
                    + "|(primary|master)_(start|stop)_timeout|primary_race_backoff|maximum_lag_on_(failover|syncnode)"
                    + "|max_timelines_history|synchronous_cross_site");

    private static final Pattern POSTGRESQL = Pattern.compile(
            "use_slots|use_pg_rewind|pg_ctl_timeout|remove_data_directory_on_(rewind_failure|diverged_timelines)");

    private static final Set<List<String>> SECTIONS = Set.of(
            List.of(StandbyCluster.KEY),
            List.of("postgresql"),
            List.of("postgresql", "parameters"),
            List.of("postgresql", "recovery_conf"));

    private static final Pattern SLOTS = Pattern.compile("(permanent_(replication_)?)?slots");

    /** The families of parameters for resources, planning, WAL, vacuum, statistics, logging and locales. */
    private static final Pattern PARAMETER = Pattern.compile("(autovacuum|vacuum|bgwriter|checkpoint|commit|enable|geqo"
            + "|max|min|effective|maintenance|parallel|tcp|track|wal"
            + "|recovery_min|recovery_prefetch|hot_standby|idle|io|lc|gin"
            + "|huge|pg_stat_statements\\.\\w+|auto_explain\\.\\w+)(_\\w+)?"
            + "|\\w+_(buffers|mem|memory|cost|timeout|limit|delay|fraction|multiplier|after)"
            + "|log_(?!directory$|file)\\w+|logging_collector|jit"
            + "|archive_mode|synchronous_commit|sync_replication_slots"
            + "|full_page_writes|summarize_wal|(superuser_)?reserved_connections|restart_after_crash|compute_query_id"
            + "|default_(statistics_target|transaction_\\w+|toast_compression|text_search_config)|plan_cache_mode"
            + "|constraint_exclusion|client_(min_messages|connection_check_interval)|datestyle|intervalstyle|timezone"
            + "|bytea_output|extra_float_digits|synchronous_standby_names|synchronized_standby_slots|\\w+\\.max_\\w+");

    /**
     * Matches harmless values: plain words, numbers and time zone names, but no paths or shell syntax. If such a value
     * is used as a library name, it can only refer to an installed library.
     */
    private static final Pattern WORDS = Pattern.compile("[\\w .,+-]*|[A-Z]\\w+(/[A-Z][\\w+-]+)+");

    /** The parameters whose values need not match {@link #WORDS}. This is safe because they never name a file. */
    private static final Set<String> FREE_TEXT = Set.of("log_line_prefix", "synchronous_standby_names");

    private HarmlessSettings() {}

    /** Returns the paths of the privileged settings whose values differ, such as {@code [postgresql, bin_dir]}. */
    public static List<List<String>> privilegedChanges(Map<String, Object> before, Map<String, Object> after) {
        List<List<String>> found = new ArrayList<>();
        compare(List.of(), before, after, found);
        // Removing the whole standby_cluster section, which promotes the cluster, is harmless. It only removes
        // commands, so it cannot make a node run a new program.
        if (map(after.get(StandbyCluster.KEY)).isEmpty()) {
            found.removeIf(path -> path.get(0).equals(StandbyCluster.KEY));
        }
        return found;
    }

    private static void compare(
            List<String> path, @Nullable Object before, @Nullable Object after, List<List<String>> found) {
        if (Objects.equals(before, after)) {
            return;
        }
        if (isSection(path) && isMapOrAbsent(before) && isMapOrAbsent(after)) {
            Set<Object> keys = new LinkedHashSet<>(map(after).keySet());
            keys.addAll(map(before).keySet());
            for (Object key : keys) {
                List<String> below = new ArrayList<>(path);
                below.add(String.valueOf(key));
                compare(below, map(before).get(key), map(after).get(key), found);
            }
        } else if (!isHarmless(path, after)) {
            found.add(path);
        }
    }

    private static boolean isMapOrAbsent(@Nullable Object value) {
        return value == null || value instanceof Map;
    }

    /**
     * Returns whether a map at this path is a section, whose entries are checked one by one. A map at any other path
     * must be checked as a single value, because its whole text, including its keys, would reach PostgreSQL.
     */
    private static boolean isSection(List<String> path) {
        if (path.isEmpty() || SECTIONS.contains(path)) {
            return true;
        }
        return path.size() <= 2 && SLOTS.matcher(path.get(0)).matches();
    }

    /** Returns whether it is harmless to give the setting this value. Null means that the setting is removed. */
    private static boolean isHarmless(List<String> path, @Nullable Object value) {
        String last = path.get(path.size() - 1);
        boolean plain = value == null || WORDS.matcher(value.toString()).matches();
        if (SLOTS.matcher(path.get(0)).matches()) {
            // A slot's plugin must be a plain name, because PostgreSQL loads it as a library. Its other attributes,
            // such as the database, are only compared and may have any value.
            boolean onlyCompared = path.size() == 3 && !last.equals("plugin");
            return onlyCompared || plain;
        }
        if (path.size() == 1) {
            boolean endsAgentRestart = last.equals(AgentRestart.KEY) && value == null;
            return endsAgentRestart || AGENT.matcher(last).matches();
        }
        if (!path.get(0).equals("postgresql")) {
            return false;
        }
        if (path.size() == 2) {
            return POSTGRESQL.matcher(last).matches();
        }
        String parameter = last.toLowerCase(Locale.ROOT);
        boolean harmlessValue = plain || FREE_TEXT.contains(parameter);
        return path.size() == 3
                && List.of("parameters", "recovery_conf").contains(path.get(1))
                && PARAMETER.matcher(parameter).matches()
                && harmlessValue;
    }

    private static Map<?, ?> map(@Nullable Object value) {
        return value instanceof Map<?, ?> map ? map : Map.of();
    }
}
