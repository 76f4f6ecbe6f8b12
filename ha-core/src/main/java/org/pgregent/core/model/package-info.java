/** Immutable values for the observed state and the configuration, without I/O, clock or threads. Internal API. */
@NullMarked
package org.pgregent.core.model;

import org.jspecify.annotations.NullMarked;
