/** Manages local processes, commands and the data directory. Internal API. */
package org.pgregent.pg.process;
