/** The standalone program that runs an agent. Internal API. */
package org.pgregent.launcher;
