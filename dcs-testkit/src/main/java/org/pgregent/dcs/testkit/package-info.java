/**
 * The contract tests for DCS plug-ins. Implement {@link org.pgregent.dcs.testkit.DcsFixture} for your DCS, and extend
 * {@link org.pgregent.dcs.testkit.DcsContract} in a JUnit 5 test class.
 */
package org.pgregent.dcs.testkit;
