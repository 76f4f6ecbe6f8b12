package org.pgregent.rest;

import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import org.pgregent.core.agent.StatusBoard;
import org.pgregent.core.model.ClientsView.Session;
import org.pgregent.core.model.MemberView;
import org.pgregent.core.port.PostgresException;
import org.pgregent.operations.pooler.PgClients;

/** Builds the response to {@code GET /regent/drain}: what would be in the way of a drain on this node now. */
public final class DrainJson {

    private static final Duration QUERY_TIMEOUT = Duration.ofSeconds(2);

    private DrainJson() {}

    public static Map<String, Object> of(PgClients clients, StatusBoard board) {
        List<String> obstacles = new ArrayList<>(clients.poolerProblems());
        List<String> notes = new ArrayList<>();
        Optional<StatusBoard.Cycle> asPrimary =
                board.last().filter(cycle -> cycle.node().postgres().isPrimary());
        if (asPrimary.isPresent()) {
            boolean pooled = asPrimary.get().cluster().members().stream().anyMatch(MemberView::hasPoolers);
            try {
                describe(clients.sessions(QUERY_TIMEOUT), pooled, clients.drainTimeout(), obstacles, notes);
            } catch (PostgresException e) {
                obstacles.add(String.valueOf(e.getMessage()));
            } catch (InterruptedException e) {
                Thread.currentThread().interrupt();
                obstacles.add("the agent is shutting down");
            }
        }
        return new TreeMap<>(Map.of("obstacles", obstacles, "notes", notes));
    }

    private static void describe(
            List<Session> sessions, boolean pooled, Duration timeout, List<String> obstacles, List<String> notes) {
        List<Session> drained = sessions.stream()
                .filter(session -> !timeout.isZero() && (pooled || session.cooperates()))
                .toList();
        drained.stream()
                .filter(session -> session.transactionAge()
                        .filter(age -> age.compareTo(timeout) > 0)
                        .isPresent())
                .forEach(session -> obstacles.add(
                        session.description() + " has outlasted regent.drain_timeout (" + timeout.toMillis() + " ms)"));
        if (drained.size() < sessions.size()) {
            notes.add("%d of %d sessions are not drained and will be disconnected"
                    .formatted(sessions.size() - drained.size(), sessions.size()));
        } else if (pooled) {
            notes.add("sessions that bypass the poolers and do not cooperate will be disconnected");
        }
    }
}
