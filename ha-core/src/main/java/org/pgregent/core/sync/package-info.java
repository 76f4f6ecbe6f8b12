/** Selects synchronous standbys and plans a safe sequence of writes to switch to them. No I/O. Internal API. */
@NullMarked
package org.pgregent.core.sync;

import org.jspecify.annotations.NullMarked;
