/** The decision logic. The code is pure: no I/O, clock, randomness, logging or mutable fields. Internal API. */
@NullMarked
package org.pgregent.core.decide;

import org.jspecify.annotations.NullMarked;
