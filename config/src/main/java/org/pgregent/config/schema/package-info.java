/** Describes and validates every configuration key. Internal API. */
@NullMarked
package org.pgregent.config.schema;

import org.jspecify.annotations.NullMarked;
