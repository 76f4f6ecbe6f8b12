/** Lists the members, pauses the cluster, changes its configuration and restarts it. Internal API. */
@NullMarked
package org.pgregent.operations.maintenance;

import org.jspecify.annotations.NullMarked;
