/** Integration tests on complete clusters, with real agents and real PostgreSQL servers. */
package org.pgregent.it;
