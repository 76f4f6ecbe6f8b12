package org.pgregent.core.model;

import java.util.Map;
import java.util.Optional;

/** A boolean key of the dynamic configuration or the tags. The launcher's schema is built from these constants. */
public record FlagKey(String path, boolean fallback) {

    public static final FlagKey PAUSE = new FlagKey("pause", false);
    public static final FlagKey CHECK_TIMELINE = new FlagKey("check_timeline", false);
    public static final FlagKey FAILSAFE_MODE = new FlagKey("failsafe_mode", false);
    public static final FlagKey SYNCHRONOUS_MODE_STRICT = new FlagKey("synchronous_mode_strict", false);
    public static final FlagKey MANAGE_SYNCHRONIZED_STANDBY_SLOTS =
            new FlagKey("manage_synchronized_standby_slots", false);
    public static final FlagKey USE_PG_REWIND = new FlagKey("postgresql.use_pg_rewind", false);
    public static final FlagKey USE_SLOTS = new FlagKey("postgresql.use_slots", true);
    public static final FlagKey REMOVE_ON_REWIND_FAILURE =
            new FlagKey("postgresql.remove_data_directory_on_rewind_failure", false);
    public static final FlagKey REMOVE_ON_DIVERGED_TIMELINES =
            new FlagKey("postgresql.remove_data_directory_on_diverged_timelines", false);
    public static final FlagKey NOFAILOVER = new FlagKey("tags.nofailover", false);
    public static final FlagKey NOLOADBALANCE = new FlagKey("tags.noloadbalance", false);
    public static final FlagKey CLONEFROM = new FlagKey("tags.clonefrom", false);
    public static final FlagKey NOSYNC = new FlagKey("tags.nosync", false);
    public static final FlagKey NOSTREAM = new FlagKey("tags.nostream", false);

    public String name() {
        return path.substring(path.indexOf('.') + 1);
    }

    Optional<Boolean> givenIn(Map<String, Object> section) {
        return Optional.ofNullable(section.get(name())).flatMap(Conversions::bool);
    }

    public boolean in(Map<String, Object> section) {
        return givenIn(section).orElse(fallback);
    }
}
