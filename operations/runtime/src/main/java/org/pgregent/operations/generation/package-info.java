/** Makes, transfers and installs the data with which a restore or an upgrade replaces that of the cluster. */
package org.pgregent.operations.generation;
