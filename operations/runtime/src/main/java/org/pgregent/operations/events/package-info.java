/** Records what happens in the cluster, copies it to all members, and reports it to a webhook. */
@NullMarked
package org.pgregent.operations.events;

import org.jspecify.annotations.NullMarked;
