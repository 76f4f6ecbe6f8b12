package org.pgregent.soak.check;

import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.function.Function;
import java.util.function.Predicate;
import java.util.stream.Stream;

/** A sequence of commits. A restore starts a new history, which inherits the commits up to the restore target. */
public final class History {

    /**
     * The point at which a history was cut off.
     *
     * @param complete every row that was acknowledged before this time must exist
     * @param end no row may exist that was sent after this time
     */
    public record Cut(History history, Instant complete, Instant end) {

        public Cut(History history, Instant time) {
            this(history, time, time);
        }

        List<Commit> required() {
            return history.commits(
                    Cut::required, commit -> commit.acknowledged().isBefore(complete));
        }

        List<Commit> permitted() {
            return history.commits(Cut::permitted, commit -> !commit.sent().isAfter(end));
        }
    }

    private final Optional<Cut> origin;
    final List<Commit> own = new ArrayList<>();

    History(Optional<Cut> origin) {
        this.origin = origin;
    }

    private List<Commit> commits(Function<Cut, List<Commit>> inherited, Predicate<Commit> wanted) {
        return Stream.concat(origin.map(inherited).orElse(List.of()).stream(), own.stream())
                .filter(wanted)
                .toList();
    }
}
