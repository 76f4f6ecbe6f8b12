package org.pgregent.admin.model;

/**
 * Prepares a machine for a reboot.
 *
 * @param node the name of a member or a witness
 * @param acceptQuorumLoss go on although the DCS has no majority without this machine
 * @param acceptNoSynchronousStandby go on although no synchronous standby remains
 */
public record MaintenanceStart(String node, boolean acceptQuorumLoss, boolean acceptNoSynchronousStandby) {}
