/** Observes the local server: its state, timelines, WAL and slots. Internal API. */
package org.pgregent.pg.observe;
