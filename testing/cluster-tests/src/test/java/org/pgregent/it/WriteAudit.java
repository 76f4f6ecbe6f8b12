package org.pgregent.it;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.ArrayList;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import org.pgregent.it.DirectWriter.Ack;

/**
 * Checks the acknowledged writes of a cluster for two primaries and for lost rows.
 *
 * <p>Both checks look at terms. A term consists of the writes that one postmaster has acknowledged. PostgreSQL cannot
 * become a standby without a restart, so that server was a primary from the first of them to the last.
 */
final class WriteAudit {

    private boolean tailMayBeLost;
    private boolean termsMayOverlap;
    private final Set<String> disrupted = new HashSet<>();

    /** What earlier checks have excused. Tests that share a cluster must not inherit each other's permissions. */
    private final Set<String> excusedRows = new HashSet<>();

    private final Set<List<String>> excusedOverlaps = new HashSet<>();

    private record Term(String name, List<Ack> acks) {
        /** The server was certainly a primary when its first acknowledgement had been received. */
        long from() {
            return acks.get(0).nanos();
        }

        /** It was still a primary after the last acknowledged insert had been sent. */
        long until() {
            return acks.get(acks.size() - 1).sent();
        }
    }

    /** Notes that a fault has hit the server that gave this acknowledgement. Only such a term may lose its tail. */
    void disrupt(Ack latest) {
        disrupted.add(term(latest.node(), latest.postmaster()));
    }

    void allowLostTail() {
        tailMayBeLost = true;
    }

    void allowSecondPrimary() {
        termsMayOverlap = true;
    }

    static String row(String node, long number) {
        return node + ":" + number;
    }

    static String term(String node, String postmaster) {
        return node + " (started at " + postmaster + ")";
    }

    void assertOnePrimary(List<Ack> acks) {
        List<Term> terms = terms(acks);
        for (int i = 0; i < terms.size(); i++) {
            for (Term other : terms.subList(0, i)) {
                Term one = terms.get(i);
                List<String> pair = List.of(one.name(), other.name());
                long overlap = Math.min(one.until() - other.from(), other.until() - one.from());
                if (overlap > 0 && termsMayOverlap) {
                    excusedOverlaps.add(pair);
                }
                assertThat(overlap <= 0 || excusedOverlaps.contains(pair))
                        .withFailMessage("Two primaries: %s both accepted writes for %d ms", pair, overlap / 1_000_000)
                        .isTrue();
            }
        }
    }

    /**
     * @param acks the writes that had been acknowledged before the rows were read
     * @param primary the term of the server that has the rows
     */
    void assertNoRowIsLost(List<Ack> acks, String primary, Set<String> rows) {
        for (Term term : terms(acks)) {
            List<String> written = term.acks().stream()
                    .map(ack -> row(ack.node(), ack.number()))
                    .toList();
            boolean excused = (tailMayBeLost && disrupted.contains(term.name())) || termsMayOverlap;
            if (excused && !term.name().equals(primary)) {
                for (int i = written.size() - 1; i >= 0 && !rows.contains(written.get(i)); i--) {
                    excusedRows.add(written.get(i));
                }
            }
            assertThat(written.stream().filter(row -> !rows.contains(row) && !excusedRows.contains(row)))
                    .as("rows that %s acknowledged and the primary %s lacks", term.name(), primary)
                    .isEmpty();
        }
        tailMayBeLost = false;
        termsMayOverlap = false;
        disrupted.clear();
    }

    private static List<Term> terms(List<Ack> acks) {
        Map<List<String>, List<Ack>> byServer = new LinkedHashMap<>();
        acks.forEach(ack -> byServer.computeIfAbsent(List.of(ack.node(), ack.postmaster()), any -> new ArrayList<>())
                .add(ack));
        return byServer.values().stream()
                .map(own -> new Term(term(own.get(0).node(), own.get(0).postmaster()), own))
                .toList();
    }
}
