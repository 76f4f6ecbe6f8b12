/** The cluster as its operator sees it. */
package org.pgregent.soak.cluster;
