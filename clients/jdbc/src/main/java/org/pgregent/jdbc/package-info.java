/**
 * A client library for clusters that pgregent or Patroni manages. {@link org.pgregent.jdbc.Cluster} tracks the members,
 * and {@link org.pgregent.jdbc.RegentDataSource} provides connections that follow the primary or the standbys.
 */
@NullMarked
package org.pgregent.jdbc;

import org.jspecify.annotations.NullMarked;
