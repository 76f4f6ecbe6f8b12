package org.pgregent.admin.model;

/**
 * The promotion of a standby, even if the cluster has no leader.
 *
 * @param acceptDataLoss promote it even if another member may have acknowledged commits that it lacks
 */
public record ManualFailover(String candidate, boolean acceptDataLoss) {}
