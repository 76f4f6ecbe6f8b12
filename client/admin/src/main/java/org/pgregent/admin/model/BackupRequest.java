package org.pgregent.admin.model;

/**
 * A backup outside the schedule.
 *
 * @param full copy all files, not only those that have changed since the last full backup
 */
public record BackupRequest(boolean full) {}
