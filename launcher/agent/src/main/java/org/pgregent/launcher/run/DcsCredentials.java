package org.pgregent.launcher.run;

import java.util.Map;
import java.util.Optional;
import org.pgregent.core.agent.StatusBoard;
import org.pgregent.core.model.LeaseView;
import org.pgregent.dcs.spi.Dcs;
import org.pgregent.dcs.spi.DcsException;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Switches the DCS connection to the credentials of a reloaded configuration. These may be mistyped, or not valid yet.
 * So until the lease has been renewed with them, each HA cycle that cannot use the DCS switches between the new
 * credentials and the previous ones.
 */
final class DcsCredentials {

    private static final Logger LOG = LoggerFactory.getLogger(DcsCredentials.class);

    private final Dcs dcs;
    private Map<String, Object> previous;
    private Map<String, Object> configured;
    private Map<String, Object> inUse;

    /** The last lease renewal as of the first HA cycle after the switch. Any later one has used {@link #inUse}. */
    private Optional<Long> earlierRenewal = Optional.empty();

    private boolean justSwitched;
    private boolean reported;

    /** The maps are the DCS section of the configuration. Credentials are its only settings that a reload changes. */
    DcsCredentials(Dcs dcs, Map<String, Object> settings) {
        this.dcs = dcs;
        this.previous = settings;
        this.configured = settings;
        this.inUse = settings;
    }

    synchronized void reload(Map<String, Object> settings) {
        if (settings.equals(inUse) || use(settings)) {
            configured = settings;
            reported = false;
        }
    }

    /** Called on the agent thread after each HA cycle. It does not block. */
    synchronized void onCycle(StatusBoard.Cycle cycle, Runnable onConfirmed) {
        if (configured.equals(previous)) {
            return;
        }
        LeaseView lease = cycle.node().lease();
        if (justSwitched) {
            earlierRenewal = lease.renewedNanos();
            justSwitched = false;
        }
        // Consul omits the keys that a token may not read, instead of reporting an error.
        boolean failed = !cycle.cluster().reachable()
                || cycle.cluster().isBlank()
                || lease.error().isPresent();
        boolean renewed = lease.isHeld() && !lease.renewedNanos().equals(earlierRenewal);
        if (failed) {
            use(inUse.equals(configured) ? previous : configured);
        } else if (renewed && inUse.equals(configured)) {
            LOG.info("The new DCS credentials work; the previous ones are no longer needed");
            previous = configured;
            onConfirmed.run();
        } else if (renewed && !reported) {
            LOG.error("The new DCS credentials do not work. The previous ones stay in use for as long as they do");
            reported = true;
        }
    }

    private boolean use(Map<String, Object> settings) {
        try {
            dcs.useCredentials(settings);
            inUse = settings;
            justSwitched = true;
            return true;
        } catch (DcsException e) {
            LOG.error("The previous DCS credentials stay in use: {}", e.getMessage());
            return false;
        }
    }
}
