/** The clients that write to the cluster and read their rows back. */
package org.pgregent.soak.client;
