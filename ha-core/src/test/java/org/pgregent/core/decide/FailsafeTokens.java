package org.pgregent.core.decide;

import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.pgregent.core.model.FailsafeMap;
import org.pgregent.core.model.FailsafeView;
import org.pgregent.core.model.FailsafeView.Answer;
import org.pgregent.core.model.LeaseView;
import org.pgregent.core.model.Lsn;
import org.pgregent.core.model.NodeName;
import org.pgregent.core.model.SafeTimes;
import org.pgregent.core.model.Versioned;
import org.pgregent.core.model.WriteRight;

/**
 * Parses the {@code failsafe} line of a {@link Scenario}. Times are in seconds.
 *
 * <pre>
 * key=n1,n2       the members in the /failsafe key
 * tried=n3        a member that was added by a write with an unknown outcome
 * unsettled       this primary has not written the /failsafe key yet
 * outage=20       the duration of the DCS outage so far
 * right=10        the time until the primary must stop, according to the last POST /failsafe round
 * answers=n2      the members that accepted this primary in a round that began a second ago
 * binds=20        how long those members promise not to promote
 * at=95           the WAL position in their answers
 * accepted=n2     this node has accepted n2 as primary
 * patroni=v-old   the version of the /failsafe key under a Patroni leader
 * </pre>
 */
record FailsafeTokens(Map<String, String> tokens) {

    private static final long SECOND = 1_000_000_000L;
    private static final long ASKED = Scenario.NOW - SECOND;
    private static final SafeTimes TIMES = SafeTimes.of(Duration.ofSeconds(29));

    Optional<Versioned<FailsafeMap>> key() {
        return get("key").map(names -> new Versioned<>(map("key"), "v-failsafe"));
    }

    FailsafeView view() {
        Map<String, Answer> accepted = new TreeMap<>();
        names("answers")
                .forEach(name -> accepted.put(
                        name,
                        new Answer(
                                Duration.ofNanos(nanos("binds").orElse(30 * SECOND)),
                                get("at").map(lsn -> new Lsn(Long.parseLong(lsn))))));
        return new FailsafeView(
                get("answers").map(any -> new FailsafeView.Round(ASKED, accepted)),
                names("accepted")
                        .map(name -> new FailsafeView.Acceptance(
                                new NodeName(name), ASKED, ASKED + 30 * SECOND, Map.of(name, new Lsn(95))))
                        .toList());
    }

    FailsafeMemory memory() {
        WriteRight right = nanos("right")
                .map(left -> new WriteRight(
                        WriteRight.Source.FAILSAFE,
                        Scenario.NOW + left + TIMES.stopMargin().toNanos(),
                        TIMES))
                .orElse(WriteRight.NONE);
        FailsafeMemory.Phase phase =
                tokens.containsKey("answers") ? FailsafeMemory.Phase.ASKING : FailsafeMemory.Phase.ENDED;
        return new FailsafeMemory(
                new FailsafeKeyMemory(
                        key().map(Versioned::version),
                        key().isPresent() && !tokens.containsKey("unsettled"),
                        map("key").plus(map("tried")),
                        Optional.empty()),
                new LeaseView(Optional.of("lease-9"), Optional.of(TIMES), Optional.of(0L), false, Optional.empty()),
                nanos("outage")
                        .map(since -> new FailsafeMemory.Outage(Scenario.NOW - since, ASKED, phase, List.of(), right)),
                get("patroni"));
    }

    private FailsafeMap map(String token) {
        return FailsafeMap.of(
                names(token).collect(Collectors.toMap(name -> name, name -> "http://" + name + ":8008/patroni")));
    }

    private Stream<String> names(String token) {
        return get(token).stream().flatMap(names -> Stream.of(names.split(",")));
    }

    private Optional<Long> nanos(String token) {
        return get(token).map(seconds -> Long.parseLong(seconds) * SECOND);
    }

    private Optional<String> get(String token) {
        return Optional.ofNullable(tokens.get(token));
    }
}
