/** Describes and validates every configuration key. Internal API. */
@NullMarked
package org.pgregent.launcher.config.schema;

import org.jspecify.annotations.NullMarked;
