/** Observes the local server, and changes nothing: its state, timelines and WAL. Internal API. */
package org.pgregent.pg.observe;
