package org.pgregent.admin.model;

import java.util.Optional;

/**
 * A request to restore a backup as a separate database server. The running cluster is not changed.
 *
 * @param member the member that gets the copy; by default the leader
 * @param formerRepository the location of a repository that was given up after a rotation
 * @param acceptUntrusted use the repository even if a thief may have its keys
 */
public record CopyRequest(
        RestoreTarget target, Optional<String> member, Optional<String> formerRepository, boolean acceptUntrusted) {}
