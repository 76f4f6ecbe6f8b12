package org.pgregent.admin.model;

import java.util.List;
import java.util.Optional;

/**
 * The repository that an agent uses.
 *
 * @param id it changes whenever backups are enabled, and is absent while they are disabled
 * @param trusted false after a rotation, because a thief may have the repository's keys
 * @param former the locations of the untrusted repositories that were given up
 */
public record RepositoryStatus(Optional<String> id, Optional<String> location, boolean trusted, List<String> former) {}
