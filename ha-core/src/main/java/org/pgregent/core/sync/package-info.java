/** Synchronous replication: which standbys commits should wait for, and the order of writes that leads there. Pure. */
@NullMarked
package org.pgregent.core.sync;

import org.jspecify.annotations.NullMarked;
