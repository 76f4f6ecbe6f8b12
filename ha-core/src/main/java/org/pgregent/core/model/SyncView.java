package org.pgregent.core.model;

import java.util.Arrays;
import java.util.Comparator;
import java.util.LinkedHashMap;
import java.util.Map;
import java.util.NavigableSet;
import java.util.Optional;
import java.util.TreeSet;
import java.util.function.Predicate;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * The key {@code sync}. Its members are the leader and the voters. The leader has every acknowledged commit, and so has one node in
 * each group of {@code quorum} + 1 members.
 *
 * @param leader empty: synchronous replication is not active
 * @param voters the field {@code sync_standby}
 */
public record SyncView(Optional<String> leader, int quorum, NavigableSet<String> voters) {

    public SyncView {
        voters = StandbyNames.setOf(voters.stream());
    }

    /** Only this leader may lead again. */
    public static SyncView alone(NodeName leader) {
        return new SyncView(Optional.of(leader.value()), 0, new TreeSet<>());
    }

    /** A quorum that cannot be read counts as the highest, because too few votes could lose a commit. */
    public static SyncView of(Map<String, Object> fields) {
        NavigableSet<String> voters = StandbyNames.setOf(text(fields.get("sync_standby")).stream()
                .flatMap(names -> Arrays.stream(names.split(",")))
                .map(String::strip)
                .filter(name -> !name.isEmpty()));
        long quorum = Conversions.integer(text(fields.get("quorum")).orElse("0"), "")
                .filter(number -> number >= 0)
                .orElse(Long.MAX_VALUE);
        return new SyncView(text(fields.get("leader")), (int) Math.min(quorum, voters.size()), voters);
    }

    private static Optional<String> text(@Nullable Object value) {
        return Optional.ofNullable(value).map(Object::toString).filter(text -> !text.isEmpty());
    }

    /** As it is written to the store. */
    public Map<String, Object> fields() {
        Map<String, Object> fields = new LinkedHashMap<>();
        fields.put("leader", leader.orElse(null));
        fields.put("quorum", quorum);
        fields.put(
                "sync_standby",
                voters.isEmpty()
                        ? null
                        : voters.stream().sorted(Comparator.naturalOrder()).collect(Collectors.joining(",")));
        return fields;
    }

    public boolean isLeader(NodeName name) {
        return leader.filter(name.value()::equalsIgnoreCase).isPresent();
    }

    public boolean isVoter(NodeName name) {
        return voters.contains(name.value());
    }

    public boolean isMember(NodeName name) {
        return isLeader(name) || isVoter(name);
    }

    /** How many other members must answer that they are not ahead of this candidate. */
    public int votesNeededBy(NodeName candidate) {
        return isLeader(candidate) ? 0 : isVoter(candidate) ? quorum : quorum + 1;
    }

    /**
     * Whether each group that can elect a leader has a node with each commit that these names acknowledge. Example: the voters are n2
     * and n3, and commits wait for one of them. Quorum 1 is safe. With quorum 0, n3 could lead without a commit that n2 confirmed.
     */
    public boolean isSafeWith(StandbyNames names) {
        return quorum + names.sureAmong(voters) >= voters.size();
    }

    /** The fewest confirmations that are safe with this key; at least one in strict mode. */
    public StandbyNames leastNames(SyncSettings settings) {
        int count = Math.max(settings.strict() ? 1 : 0, voters.size() - quorum);
        return new StandbyNames(count, voters, settings.isQuorum() || count < voters.size());
    }

    /** The key of a new leader. All members stay, so that they can replace it if it dies during its promotion. */
    public SyncView claimedBy(NodeName next) {
        Stream<String> others =
                Stream.concat(leader.stream(), voters.stream()).filter(name -> !name.equalsIgnoreCase(next.value()));
        return new SyncView(Optional.of(next.value()), quorum, StandbyNames.setOf(others));
    }

    /** Fewer voters with the same quorum are safe with all names with which this key is. */
    public SyncView keeping(Predicate<String> stays) {
        NavigableSet<String> rest = StandbyNames.setOf(voters.stream().filter(stays));
        return new SyncView(leader, Math.min(quorum, rest.size()), rest);
    }

    @Override
    public String toString() {
        return "leader " + leader.orElse("none") + ", quorum " + quorum + " of " + voters;
    }
}
