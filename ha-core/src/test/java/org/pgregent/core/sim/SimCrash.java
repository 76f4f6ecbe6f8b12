package org.pgregent.core.sim;

/**
 * Unwinds the threads of a simulated process that has terminated. It is an Error, so that the agent's code does not
 * catch it.
 */
final class SimCrash extends Error {

    private static final long serialVersionUID = 1L;

    SimCrash() {
        super("the simulated process has terminated", null, false, false);
    }
}
