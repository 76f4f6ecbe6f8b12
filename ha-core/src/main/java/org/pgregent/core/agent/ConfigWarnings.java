package org.pgregent.core.agent;

import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import org.pgregent.core.model.Conversions;
import org.pgregent.core.model.DynamicConfig;
import org.pgregent.core.model.LeaseView;
import org.pgregent.core.model.SafeTimes;
import org.pgregent.core.model.Settings;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import org.slf4j.Marker;
import org.slf4j.MarkerFactory;

/** Logs each problem in the dynamic configuration once. Used only by the HA loop thread. */
final class ConfigWarnings {

    private static final Logger LOG = LoggerFactory.getLogger(Agent.class);

    /** Marks log lines about configuration mistakes that the operator must fix, as opposed to bugs in pgregent. */
    private static final Marker CONFIGURATION = MarkerFactory.getMarker("configuration");

    private List<String> warned = List.of();
    private Optional<DynamicConfig> refused = Optional.empty();

    void logChanges(Settings settings, LeaseView lease) {
        List<String> warnings = new ArrayList<>(settings.warnings());
        lease.times().flatMap(times -> timingWarning(settings, times)).ifPresent(warnings::add);
        lease.times().flatMap(times -> connectionsWarning(settings, times)).ifPresent(warnings::add);
        if (!warnings.equals(warned)) {
            warnings.forEach(warning -> LOG.warn(CONFIGURATION, warning));
            warned = List.copyOf(warnings);
        }
    }

    boolean isUsable(DynamicConfig offered) {
        if (refused.equals(Optional.of(offered))) {
            return false;
        }
        Optional<String> reason = Settings.rejectionReason(offered);
        if (reason.isPresent()) {
            LOG.error(
                    "Keeping the previous timers and postgresql section of the dynamic configuration: {}",
                    reason.get());
        }
        refused = reason.map(why -> offered);
        return reason.isEmpty();
    }

    /** The guard allows itself a millisecond per backend, but it does not act before the stop margin begins. */
    private static Optional<String> connectionsWarning(Settings settings, SafeTimes times) {
        long limit = times.stopMargin().toMillis();
        return Optional.ofNullable(settings.postgres().parameters().get("max_connections"))
                .flatMap(value -> Conversions.integer(value, ""))
                .filter(connections -> connections > limit)
                .map(connections ->
                        ("max_connections is %d, but with ttl %d s a busy primary with more than %d connections"
                                        + " may still commit after its lease has expired."
                                        + " Lower max_connections, or raise ttl;"
                                        + " see docs/fencing.md.")
                                .formatted(connections, settings.ttl().toSeconds(), limit));
    }

    private static Optional<String> timingWarning(Settings settings, SafeTimes times) {
        return times.allows(settings.loopWait(), settings.retryTimeout())
                ? Optional.empty()
                : Optional.of(
                        ("loop_wait %d s + retry_timeout %d s + %.1f s to stop PostgreSQL do not fit into the lease of"
                                        + " %.1f s; HA cycles will be at most %.1f s apart."
                                        + " Raise ttl, or lower loop_wait or retry_timeout.")
                                .formatted(
                                        settings.loopWait().toSeconds(),
                                        settings.retryTimeout().toSeconds(),
                                        times.stopMargin().toMillis() / 1000.0,
                                        times.safeTtl().toMillis() / 1000.0,
                                        times.longestSleep(settings.loopWait(), settings.retryTimeout())
                                                        .toMillis()
                                                / 1000.0));
    }
}
