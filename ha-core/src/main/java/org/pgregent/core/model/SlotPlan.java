package org.pgregent.core.model;

import java.util.Collections;
import java.util.List;
import java.util.SortedMap;
import java.util.TreeMap;
import org.pgregent.core.model.PostgresView.Logical;

/**
 * The replication slots to drop, then those to create, then those to advance on this node.
 *
 * @param logical the definitions of the logical slots among those to create or advance
 */
public record SlotPlan(
        List<String> create, List<String> drop, SortedMap<String, Lsn> advance, SortedMap<String, Logical> logical) {

    public SlotPlan {
        create = List.copyOf(create);
        drop = List.copyOf(drop);
        advance = Collections.unmodifiableSortedMap(new TreeMap<>(advance));
        logical = Collections.unmodifiableSortedMap(new TreeMap<>(logical));
    }

    public SlotPlan(List<String> create, List<String> drop, SortedMap<String, Lsn> advance) {
        this(create, drop, advance, new TreeMap<>());
    }

    public boolean isEmpty() {
        return create.isEmpty() && drop.isEmpty() && advance.isEmpty();
    }
}
