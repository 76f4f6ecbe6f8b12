/** PostgreSQL's configuration files, password files and connection strings. Internal API. */
package org.pgregent.pg.config;
