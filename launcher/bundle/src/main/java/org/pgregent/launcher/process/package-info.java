/** Helpers for starting agents on this machine. Internal API. */
package org.pgregent.launcher.process;
