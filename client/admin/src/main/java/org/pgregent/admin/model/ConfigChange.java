package org.pgregent.admin.model;

import java.util.Map;

/**
 * A change of the dynamic configuration. Every member checks it before it is written.
 *
 * @param patch it is merged into the configuration; null removes a key
 * @param dryRun only check the change
 */
public record ConfigChange(Map<String, Object> patch, boolean dryRun) {}
