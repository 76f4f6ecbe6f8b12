package org.pgregent.admin.model;

import java.util.List;

/**
 * The recent events, the oldest first.
 *
 * @param omissions the members that did not answer. Their latest events may be missing
 */
public record EventList(List<Event> events, List<Problem> omissions) {}
