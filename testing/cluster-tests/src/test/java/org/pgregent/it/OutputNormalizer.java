package org.pgregent.it;

import java.util.List;
import java.util.stream.Collectors;

/**
 * Normalizes output so that two clusters in the same state compare equal: node names, addresses, times and WAL
 * positions are replaced with placeholders.
 */
final class OutputNormalizer {

    private static final List<String> PLACEHOLDERS = List.of("FIRST", "SECOND", "THIRD");

    private OutputNormalizer() {}

    /**
     * Replaces run-specific values with placeholders. Scheduled times, recognized by the year 2037, are kept.
     *
     * @param names the node names, ordered so that corresponding nodes of both clusters have the same index
     */
    static String text(String text, List<String> names) {
        String normalized = text;
        for (int i = 0; i < names.size(); i++) {
            normalized = normalized.replaceAll("\\b" + names.get(i) + "\\b", PLACEHOLDERS.get(i));
        }
        return normalized
                .replaceAll("\\b(bench|demo)\\b", "SCOPE")
                .replaceAll("\\b(?!2037)\\d{4}-\\d\\d-\\d\\d[T ][0-9:.]+\\+00:00", "TIME")
                .replaceAll("127\\.0\\.0\\.1:\\d+", "HOST")
                .replaceAll("\\b[0-9A-F]+/[0-9A-F]+\\b", "LSN")
                .replaceAll("\\b\\d{15,}\\b", "ID");
    }

    /**
     * Normalizes a table: replaces run-specific values as {@link #text} does, collapses column padding, and sorts the
     * lines. Sorting is needed because the rows are ordered by node name, and the leader may be a different node in
     * each run.
     */
    static String table(String text, List<String> names) {
        return text(text, names)
                .lines()
                .map(line -> line.replaceAll("-+", "-").replaceAll(" +", " "))
                .sorted()
                .collect(Collectors.joining("\n"));
    }
}
