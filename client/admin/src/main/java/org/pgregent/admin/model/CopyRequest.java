package org.pgregent.admin.model;

import java.util.Optional;

/**
 * The restore of a copy beside the cluster, which stays as it is.
 *
 * @param member the member that gets the copy; by default the leader
 * @param formerRepository the location of a repository that was given up after a rotation
 * @param acceptUntrusted use the repository even if a thief may have its keys
 */
public record CopyRequest(
        RestoreTarget target, Optional<String> member, Optional<String> formerRepository, boolean acceptUntrusted) {}
