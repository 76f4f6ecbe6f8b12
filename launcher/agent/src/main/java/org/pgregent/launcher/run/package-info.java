/** Wires, starts, runs and stops an agent. Internal API. */
package org.pgregent.launcher.run;
