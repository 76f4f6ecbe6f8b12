/**
 * Simulates a whole cluster in one process: production agents run against a simulated network, DCS, PostgreSQL and
 * guard, and one seed determines all random choices. {@code SimulationTest} runs some seeds in every build;
 * {@code bin/simulate} runs any number.
 */
package org.pgregent.core.sim;
