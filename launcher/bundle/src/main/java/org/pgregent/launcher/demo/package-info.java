/** Runs a complete demo cluster on one machine. Internal API. */
package org.pgregent.launcher.demo;
