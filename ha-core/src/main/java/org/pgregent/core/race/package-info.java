/** The eligibility checks and the leader election. Internal API. */
@NullMarked
package org.pgregent.core.race;

import org.jspecify.annotations.NullMarked;
