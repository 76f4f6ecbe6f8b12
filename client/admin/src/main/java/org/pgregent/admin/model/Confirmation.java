package org.pgregent.admin.model;

/**
 * A request to carry out a plan. It is refused if the data generation, or another basis of the plan, has changed.
 *
 * @param id the ID that the operation gets, so that a repeated confirmation does not run it again
 * @param member the member that has made the plan
 * @param generation the ID of the cluster's data, which each restore and upgrade changes
 * @param target what the operation leads to or acts on, such as a time, a version or a repository
 */
public record Confirmation(String id, String member, String cluster, long generation, String target) {}
