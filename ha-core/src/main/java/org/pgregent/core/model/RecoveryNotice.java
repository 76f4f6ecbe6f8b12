package org.pgregent.core.model;

import java.time.Instant;

/**
 * The statement that {@code regent recover} has replaced a quorum. It is public, and any node may pass it on.
 *
 * @param serverId the survivor's ID in the replaced quorum; unlike a name, an ID is never used again
 * @param time for messages only; no decision compares the clocks of two machines
 * @param proof a signature that was made with the secret of the replaced quorum
 */
public record RecoveryNotice(NodeName survivor, int serverId, Instant time, String proof) {}
