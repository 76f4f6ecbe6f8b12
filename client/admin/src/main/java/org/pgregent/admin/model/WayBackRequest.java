package org.pgregent.admin.model;

/**
 * A request to undo a major upgrade by returning to the standby that was held on the old version. All commits since the
 * upgrade are lost.
 *
 * @param noDrain disconnect the clients instead of waiting for their transactions
 */
public record WayBackRequest(boolean noDrain) {}
