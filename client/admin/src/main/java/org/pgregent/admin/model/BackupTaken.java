package org.pgregent.admin.model;

/**
 * The result of a backup.
 *
 * @param bytes the size of the database
 * @param checksumErrors whether the database has damaged pages, which are then in the backup too
 */
public record BackupTaken(String label, boolean full, long bytes, boolean checksumErrors, String summary)
        implements Result {}
