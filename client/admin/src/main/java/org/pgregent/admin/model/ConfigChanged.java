package org.pgregent.admin.model;

import java.util.List;
import java.util.Map;

/**
 * The outcome of a change of the dynamic configuration.
 *
 * @param written false after a dry run, or if the configuration already had these values
 * @param warnings such as a member that could not check the change
 */
public record ConfigChanged(boolean written, Map<String, Object> configuration, List<String> warnings) {}
