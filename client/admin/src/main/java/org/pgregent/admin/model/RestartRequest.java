package org.pgregent.admin.model;

import java.util.List;

/**
 * A restart of the standbys, one at a time, followed by a switchover.
 *
 * @param members the members to restart; by default all
 * @param onlyPending restart only the members on which a changed parameter is waiting for a restart
 * @param noDrain disconnect the primary's clients instead of waiting for their transactions
 */
public record RestartRequest(List<String> members, boolean onlyPending, boolean noDrain) {
    public static final RestartRequest ALL = new RestartRequest(List.of(), false, false);
    public static final RestartRequest PENDING = new RestartRequest(List.of(), true, false);
}
