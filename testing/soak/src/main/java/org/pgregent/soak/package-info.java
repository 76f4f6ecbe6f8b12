/** Chooses the steps of a soak, runs them, and writes the report. */
package org.pgregent.soak;
