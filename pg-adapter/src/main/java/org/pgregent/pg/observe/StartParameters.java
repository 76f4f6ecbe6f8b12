package org.pgregent.pg.observe;

import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.SortedMap;
import java.util.TreeMap;
import org.pgregent.core.model.Conversions;
import org.pgregent.core.port.PostgresException;
import org.pgregent.host.Deadline;
import org.pgregent.pg.config.Gucs;
import org.pgregent.pg.process.ControlData;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Computes the parameters for the server's command line, where no configuration file can override them. */
public final class StartParameters {

    private static final Logger LOG = LoggerFactory.getLogger(StartParameters.class);

    private final ControlData controlData;

    public StartParameters(ControlData controlData) {
        this.controlData = controlData;
    }

    /** Lists the parameters that are lower here than on the primary, as in "max_connections = 200, here 100". */
    static Optional<String> shortage(ControlData.Listing listing, List<ProbeRow.Setting> running)
            throws PostgresException {
        List<String> found = new ArrayList<>();
        for (ProbeRow.Setting setting : running) {
            String inControlFile = Gucs.IN_CONTROL_FILE.get(setting.name());
            if (inControlFile != null && listing.number(inControlFile) > Long.parseLong(setting.setting())) {
                found.add(setting.name() + " = " + listing.number(inControlFile) + ", here " + setting.setting());
            }
        }
        return found.isEmpty() ? Optional.empty() : Optional.of(String.join("; ", found));
    }

    /** Raises limits such as max_connections to the primary's values in pg_control, as WAL replay requires. */
    public SortedMap<String, String> ofStandby(SortedMap<String, String> configured, Deadline deadline)
            throws PostgresException, InterruptedException {
        SortedMap<String, String> values = new TreeMap<>(configured);
        ControlData.Listing listing = controlData.listing(deadline, Duration.ZERO);
        for (Map.Entry<String, String> guc : Gucs.IN_CONTROL_FILE.entrySet()) {
            long needed = listing.number(guc.getValue());
            long wanted = Conversions.integer(values.getOrDefault(guc.getKey(), "0"), "")
                    .orElse(0L);
            if (needed > wanted) {
                LOG.warn(
                        "{} value in pg_controldata: {}, in the global configuration:"
                                + " {}. pg_controldata value will be used."
                                + " Setting 'Pending restart' flag",
                        guc.getKey(),
                        needed,
                        wanted);
                values.put(guc.getKey(), Long.toString(needed));
            }
        }
        return values;
    }
}
