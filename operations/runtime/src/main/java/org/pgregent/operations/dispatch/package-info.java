/** Admits, runs and records the operations of the administration API, and asks the other members. Internal API. */
@NullMarked
package org.pgregent.operations.dispatch;

import org.jspecify.annotations.NullMarked;
