package org.pgregent.admin.model;

/**
 * The promotion of a standby, even if the cluster has no leader. With asynchronous replication, the commits that the
 * standby has not received are lost.
 *
 * @param acceptDataLoss promote it even if it may lack commits that were acknowledged synchronously
 * @param formerPrimaryIsDown promote it even if the former primary may be running in failsafe mode without knowing
 *     this standby. If the former primary is in fact running, the cluster gets two primaries.
 */
public record ManualFailover(String candidate, boolean acceptDataLoss, boolean formerPrimaryIsDown) {}
