package org.pgregent.core.decide;

import java.util.Optional;
import org.pgregent.core.model.FailsafeMap;
import org.pgregent.core.model.Versioned;

/**
 * What a primary knows of the key {@code failsafe}. A write without an answer may still take effect until the key's version changes. So
 * the primary also asks the members that it tried to add, and relies on the key only after its version has changed once: a former leader
 * may have such a write under way, too.
 *
 * @param version as last read while this node led; an empty text if the key was missing
 * @param settled the version has changed since this node is primary
 * @param members all that the key names, or may come to name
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
