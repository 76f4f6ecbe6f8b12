package org.pgregent.admin.model;

import java.util.List;

/**
 * What the archive for a bug report contains.
 *
 * @param omissions why members are missing
 */
public record ReportWritten(List<String> members, List<Problem> omissions) {}
