package org.pgregent.admin.model;

/**
 * The result of a switchover or a failover.
 *
 * @param name the new leader, which may be another member than the candidate
 */
public record NewLeader(String name, String summary) implements Result {}
