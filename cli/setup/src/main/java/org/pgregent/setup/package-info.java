/** The commands that create a cluster and add nodes to it. ADR 19 describes their protocol. Internal API. */
package org.pgregent.setup;
