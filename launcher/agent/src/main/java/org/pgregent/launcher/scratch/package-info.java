/** Ports, processes and directories of short-lived local clusters, for the demo and for tests. Internal API. */
package org.pgregent.launcher.scratch;
