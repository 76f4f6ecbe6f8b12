package org.pgregent.admin.model;

import java.util.Optional;

/**
 * A trial restore of the latest backup, which is checked and then removed.
 *
 * @param member the member that restores it; by default a standby
 * @param acceptUntrusted use the repository even if a thief may have its keys
 */
public record DrillRequest(Optional<String> member, boolean acceptUntrusted) {}
