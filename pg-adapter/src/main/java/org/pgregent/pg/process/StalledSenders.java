package org.pgregent.pg.process;

import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.pgregent.core.model.Lsn;

/**
 * Finds the WAL senders that block a fast shutdown. PostgreSQL writes its shutdown checkpoint only after all logical
 * subscribers have confirmed the last change and all other receivers have read their WAL, and some never do. The server
 * accepts no connections by then, so only the process titles show the progress.
 */
final class StalledSenders {
    private static final Pattern SENDER = Pattern.compile("postgres: (?:.*: )?walsender .*");
    private static final Pattern POSITION = Pattern.compile(" streaming ([0-9A-F]{1,8}/[0-9A-F]{1,8})$");

    private StalledSenders() {}

    /**
     * Returns the stalled WAL senders: those whose process title is the same in both snapshots. Senders at the highest
     * LSN are excluded, as their standbys need the shutdown checkpoint. Returns none if no title shows an LSN.
     */
    static <P> List<P> among(Map<P, String> before, Map<P, String> now) {
        Optional<Lsn> furthest =
                now.values().stream().flatMap(title -> position(title).stream()).max(Comparator.naturalOrder());
        return now.entrySet().stream()
                .filter(process -> SENDER.matcher(process.getValue()).matches()
                        && process.getValue().equals(before.get(process.getKey()))
                        && !position(process.getValue()).equals(furthest))
                .map(Map.Entry::getKey)
                .toList();
    }

    static boolean isSender(String title) {
        return SENDER.matcher(title).matches();
    }

    private static Optional<Lsn> position(String title) {
        Matcher position = POSITION.matcher(title);
        return SENDER.matcher(title).matches() && position.find()
                ? Optional.of(Lsn.parse(position.group(1)))
                : Optional.empty();
    }
}
