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
 * The /sync key. Its members are the leader and the synchronous standbys ("voters"). Every acknowledged commit is on
 * the leader, and on at least one node in any group of {@code quorum} + 1 members. The leader is empty if synchronous
 * replication is not active.
 */
public record SyncView(Optional<String> leader, int quorum, NavigableSet<String> voters) {

    public SyncView {
        voters = StandbyNames.setOf(voters.stream());
    }

    /** Returns a /sync key without standbys, so that only the given leader may become leader again. */
    public static SyncView alone(NodeName leader) {
        return new SyncView(Optional.of(leader.value()), 0, new TreeSet<>());
    }

    /** Parses the /sync key. An invalid quorum is replaced by the safest value, the number of standbys. */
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

    /** Returns how many other members must confirm that they are not ahead of this election candidate. */
    public int votesNeededBy(NodeName candidate) {
        return isLeader(candidate) ? 0 : isVoter(candidate) ? quorum : quorum + 1;
    }

    /**
     * Whether every node that this /sync key allows to win an election has all commits acknowledged under these
     * synchronous_standby_names. Example: the key lists n2 and n3, and commits wait for either. Quorum 1 is safe. With
     * quorum 0, n3 could become leader without a commit that only n2 confirmed.
     */
    public boolean isSafeWith(StandbyNames names) {
        return quorum + names.guaranteedAmong(voters) >= voters.size();
    }

    /** Returns the weakest synchronous_standby_names that is safe with this key; never empty in strict mode. */
    public StandbyNames minimalStandbyNames(SyncSettings settings) {
        int count = Math.max(settings.strict() ? 1 : 0, voters.size() - quorum);
        return new StandbyNames(count, voters, settings.isQuorum() || count < voters.size());
    }

    /** Returns the /sync key for a new leader. It keeps all other nodes, so they can take over if promotion fails. */
    public SyncView claimedBy(NodeName next) {
        Stream<String> others =
                Stream.concat(leader.stream(), voters.stream()).filter(name -> !name.equalsIgnoreCase(next.value()));
        return new SyncView(Optional.of(next.value()), quorum, StandbyNames.setOf(others));
    }

    /** Returns this key with only the matching standbys. Removing standbys preserves {@link #isSafeWith}. */
    public SyncView keeping(Predicate<String> stays) {
        NavigableSet<String> rest = StandbyNames.setOf(voters.stream().filter(stays));
        return new SyncView(leader, Math.min(quorum, rest.size()), rest);
    }

    @Override
    public String toString() {
        return "leader " + leader.orElse("none") + ", quorum " + quorum + " of " + voters;
    }
}
