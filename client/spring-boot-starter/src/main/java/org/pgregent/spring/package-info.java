/** The auto-configuration for a Spring Boot application whose data source has a {@code jdbc:pgregent:} URL. */
@NullMarked
package org.pgregent.spring;

import org.jspecify.annotations.NullMarked;
