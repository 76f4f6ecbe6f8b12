package org.pgregent.core.model;

import java.util.Collections;
import java.util.SortedMap;
import java.util.TreeMap;

/**
 * One run of {@code regent recover}, as the survivor and the nodes that join it remember it.
 *
 * @param removed the REST API URLs of the machines that the recovery has left out
 * @param usedTimeline the highest timeline of the database {@code system} that those machines may have archived
 */
public record QuorumRecovery(
        RecoveryNotice notice, SortedMap<NodeName, String> removed, SystemId system, Timeline usedTimeline) {

    public QuorumRecovery {
        removed = Collections.unmodifiableSortedMap(new TreeMap<>(removed));
    }
}
