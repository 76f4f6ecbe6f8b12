package org.pgregent.admin.model;

import java.util.List;

/**
 * The running and the recent operations.
 *
 * @param operations the oldest first
 * @param omissions why operations may be missing, such as a member that does not answer
 */
public record OperationList(List<OperationStatus> operations, List<Problem> omissions) {}
