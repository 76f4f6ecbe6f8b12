package org.pgregent.core.decide;

import java.util.Optional;
import org.pgregent.core.model.FailsafeMap;
import org.pgregent.core.model.Versioned;

/**
 * Tracks which members the /failsafe key may list; the primary must contact all of them in a DCS outage. A write that
 * timed out can still add members until the key's version changes. A former leader may have left such a write too, so a
 * new primary uses failsafe mode only after it has seen the version change.
 *
 * @param version the key's version as last read while this node was leader; an empty string if the key was missing
 * @param settled whether the version has changed since this node became primary
 * @param members all members that the key lists, or that a pending write may add
 * @param triedNanos when this node last tried to change the key at this version
 */
public record FailsafeKeyMemory(
        Optional<String> version, boolean settled, FailsafeMap members, Optional<Long> triedNanos) {

    static final FailsafeKeyMemory NONE =
            new FailsafeKeyMemory(Optional.empty(), false, FailsafeMap.EMPTY, Optional.empty());

    FailsafeKeyMemory updated(Situation s) {
        if (!s.cluster().reachable()) {
            return this;
        }
        Optional<String> read =
                Optional.of(s.cluster().failsafe().map(Versioned::version).orElse(""));
        FailsafeMap map = s.cluster().failsafeMap();
        boolean usable = s.settings().failsafeMode() && !s.paused() && map.names(s.me());
        if (read.equals(version)) {
            return new FailsafeKeyMemory(version, settled && usable, members, triedNanos);
        }
        return s.iLead() ? new FailsafeKeyMemory(read, version.isPresent() && usable, map, Optional.empty()) : NONE;
    }

    public FailsafeKeyMemory writing(FailsafeMap next, long nanos) {
        return new FailsafeKeyMemory(version, settled, members.plus(next), Optional.of(nanos));
    }
}
