package org.pgregent.admin.model;

import java.util.Optional;

/**
 * The replacement of the data on all nodes with a restored copy.
 *
 * @param member the member that has the copy; by default the leader
 * @param noDrain disconnect the clients instead of waiting for their transactions
 */
public record ReplaceRequest(Optional<String> member, boolean noDrain) {}
