/** PostgreSQL's configuration files, users and connections. Internal API. */
package org.pgregent.pg.config;
