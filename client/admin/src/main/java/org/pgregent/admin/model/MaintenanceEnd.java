package org.pgregent.admin.model;

/**
 * Returns a machine to service.
 *
 * @param noWait only remove the mark, as for a machine that is gone for good
 */
public record MaintenanceEnd(String node, boolean noWait) {}
