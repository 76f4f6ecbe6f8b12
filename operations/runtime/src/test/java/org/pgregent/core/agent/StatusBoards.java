package org.pgregent.core.agent;

/**
 * Gives tests in other packages access to {@link StatusBoard}'s publish method, so that they can supply the result of
 * an HA cycle without running an agent.
 */
public final class StatusBoards {

    private StatusBoards() {}

    public static void publish(StatusBoard board, StatusBoard.Cycle cycle) {
        board.publish(cycle);
    }
}
