package org.pgregent.core.model;

import java.util.Optional;

/**
 * The cluster that this node last belonged to, according to a file that survives agent restarts.
 *
 * @param here the cluster's system identifier, if it was recorded under the current scope and namespace
 * @param elsewhere the system identifier, if it was recorded under another scope or namespace, which suggests a typo
 * @param copied whether the file was written on another machine, so this node may be a copy of a member that still runs
 * @param recovery whether {@code regent recover} has removed this node, or other machines
 */
public record Membership(Optional<SystemId> here, Optional<SystemId> elsewhere, boolean copied, RecoveryView recovery) {

    public static final Membership NONE = new Membership(Optional.empty(), Optional.empty(), false, RecoveryView.NONE);

    /** Whether no cluster is recorded. */
    public boolean isNew() {
        return here.isEmpty() && elsewhere.isEmpty() && !copied;
    }
}
