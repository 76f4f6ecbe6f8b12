/** The agent's interfaces to the outside world, each with a real and a simulated implementation. Internal API. */
@NullMarked
package org.pgregent.core.port;

import org.jspecify.annotations.NullMarked;
