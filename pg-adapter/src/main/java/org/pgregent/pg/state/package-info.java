/** The files in the agent's state directory. Internal API. */
package org.pgregent.pg.state;
