package org.pgregent.admin.model;

import java.util.List;
import java.util.Map;

/**
 * One member's part of a bug report. It has neither secrets nor SQL text.
 *
 * @param files the content of each file, by its name
 * @param members the members that this one knows of
 */
public record ReportPart(String member, Map<String, String> files, List<String> members) {}
