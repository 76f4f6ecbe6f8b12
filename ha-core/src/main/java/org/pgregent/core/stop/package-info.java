/** The planned stop of a primary as a state machine. {@code rules.StopSteps} carries out its phases. */
@NullMarked
package org.pgregent.core.stop;

import org.jspecify.annotations.NullMarked;
