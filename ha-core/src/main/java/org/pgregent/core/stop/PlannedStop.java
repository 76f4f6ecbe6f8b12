package org.pgregent.core.stop;

import java.util.Optional;
import org.pgregent.core.model.Lsn;

/**
 * The progress of the leader in stopping its primary.
 *
 * @param request the version of the /failover key, or an empty string if there is no request
 * @param sinceNanos when the phase began
 * @param position the last known end of the primary's WAL
 */
public record PlannedStop(Purpose purpose, Phase phase, String request, long sinceNanos, Optional<Lsn> position) {

    public Interruption.Response responseTo(Interruption interruption) {
        return interruption.responseOf(purpose, phase);
    }

    public PlannedStop with(Purpose other) {
        return new PlannedStop(other, phase, request, sinceNanos, position);
    }
}
