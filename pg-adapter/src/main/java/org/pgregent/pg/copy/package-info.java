/** Creates and repairs the data directory: bootstrap, clone, pg_rewind. Internal API. */
package org.pgregent.pg.copy;
