package org.pgregent.admin.model;

/** The result of an operation that has nothing to report but its success. */
public record Completed(String summary) implements Result {}
