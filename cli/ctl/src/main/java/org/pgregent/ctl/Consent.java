package org.pgregent.ctl;

import java.util.Collections;
import java.util.List;
import org.pgregent.admin.model.Loss;
import org.pgregent.admin.model.OperationKind;
import org.pgregent.admin.model.Plan;

/** What the operator must type before a plan is carried out. */
enum Consent {
    NONE,
    YES,
    CLUSTER_NAME;

    /**
     * Returns the confirmation that the plan needs. If commits may be lost, even --force does not skip the question, so
     * that a script cannot discard them by accident.
     */
    static Consent neededFor(Plan plan, boolean force) {
        Consent ordinary = force ? NONE : YES;
        // An upgrade interrupts writes even if it loses nothing.
        Consent needed = plan.kind() == OperationKind.UPGRADE ? ordinary : NONE;
        for (Loss loss : plan.losses()) {
            Consent own =
                    switch (loss.kind()) {
                        case COMMITS, BACKUPS_OF_ANOTHER_CLUSTER, UNKNOWN -> CLUSTER_NAME;
                        case DATABASE -> YES;
                        case FILES,
                                WAY_BACK,
                                LOGICAL_SLOTS,
                                BACKUPS,
                                REPOSITORY_KEYS,
                                ARCHIVING,
                                CONNECTIONS,
                                PROTECTION -> ordinary;
                    };
            needed = Collections.max(List.of(needed, own));
        }
        return needed;
    }
}
