/** Parses and reloads the configuration into typed settings. Internal API. */
@org.jspecify.annotations.NullMarked
package org.pgregent.config;
