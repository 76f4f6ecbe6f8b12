package org.pgregent.admin.model;

/**
 * The return to the held standby's old version, which discards all commits since the upgrade.
 *
 * @param noDrain disconnect the clients instead of waiting for their transactions
 */
public record WayBackRequest(boolean noDrain) {}
