/** Changes the slots, WAL senders and timeline history of the local server. Internal API. */
package org.pgregent.pg.replication;
