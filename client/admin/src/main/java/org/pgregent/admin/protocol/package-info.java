/** The routes and the JSON of the administration API, which the client and the agents share. Internal API. */
@NullMarked
package org.pgregent.admin.protocol;

import org.jspecify.annotations.NullMarked;
