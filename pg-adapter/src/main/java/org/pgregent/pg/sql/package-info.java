/** Connections to PostgreSQL servers, and SQL on the local one. Internal API. */
package org.pgregent.pg.sql;
