package org.pgregent.admin.model;

import java.util.Optional;

/**
 * A planned change of the primary.
 *
 * @param leader if present, the request is refused unless this member is the leader
 * @param candidate by default, the agents choose one
 * @param noDrain disconnect the clients instead of waiting for their transactions
 */
public record SwitchoverRequest(Optional<String> leader, Optional<String> candidate, boolean noDrain) {}
