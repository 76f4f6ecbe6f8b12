package org.pgregent.core.model;

import java.util.Collections;
import java.util.NavigableSet;
import java.util.Set;
import java.util.TreeSet;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * A value of {@code synchronous_standby_names}: each commit waits for {@code count} of these standbys. With a count of
 * 1 and no standbys, commits block until the parameter is changed.
 */
public record StandbyNames(int count, NavigableSet<String> standbys, boolean any) {

    public static final StandbyNames NONE = new StandbyNames(0, new TreeSet<>(), false);

    /** A standby name that matches no node, used to make commits block in strict mode. No node may have this name. */
    public static final String PLACEHOLDER = "__patroni_strict_sync_replica_placeholder__";

    private static final Pattern COUNTED = Pattern.compile("(?is)(?:(any|first)\\s+)?(\\d{1,4})\\s*\\((.*)\\)");
    private static final Pattern NAME = Pattern.compile("\"((?:[^\"]++|\"\")*+)\"|[^\\s,]+");
    private static final Pattern PLAIN = Pattern.compile("(?i)(?!(?:any|first)$)[a-z_][a-z0-9_$]*");

    public StandbyNames {
        standbys = setOf(count == 0 ? Stream.empty() : standbys.stream());
        any = any && count > 0;
    }

    /** Returns a case-insensitive set, because PostgreSQL compares standby names case-insensitively. */
    public static NavigableSet<String> setOf(Stream<String> names) {
        NavigableSet<String> set = new TreeSet<>(String.CASE_INSENSITIVE_ORDER);
        names.forEach(set::add);
        return Collections.unmodifiableNavigableSet(set);
    }

    /** Parses a value of synchronous_standby_names that PostgreSQL has already accepted as valid. */
    public static StandbyNames parse(String text) {
        if (text.isBlank()) {
            return NONE;
        }
        Matcher counted = COUNTED.matcher(text.strip());
        boolean hasCount = counted.matches();
        Stream<String> names = NAME.matcher(hasCount ? counted.group(3) : text)
                .results()
                .map(name ->
                        name.group(1) == null ? name.group() : name.group(1).replace("\"\"", "\""));
        return new StandbyNames(
                hasCount ? Integer.parseInt(counted.group(2)) : 1,
                setOf(names.filter(name -> !name.equals(PLACEHOLDER))),
                hasCount && "any".equalsIgnoreCase(counted.group(1)));
    }

    public boolean isEmpty() {
        return count == 0;
    }

    /** Returns how many nodes of {@code group} must confirm each commit; 0 if the names include {@code *}. */
    int guaranteedAmong(Set<String> group) {
        long others = standbys.stream().filter(name -> !group.contains(name)).count();
        return standbys.contains("*") ? 0 : (int) Math.max(0, count - others);
    }

    /** Returns the names of the standbys' replication slots, separated by commas. */
    public String slotNames() {
        return standbys.stream()
                .filter(NodeName::isValid)
                .map(name -> new NodeName(name).slotName())
                .collect(Collectors.joining(","));
    }

    @Override
    public String toString() {
        if (isEmpty()) {
            return "";
        }
        String list = standbys.isEmpty()
                ? PLACEHOLDER
                : standbys.stream().map(StandbyNames::quoted).collect(Collectors.joining(","));
        return any || count > 1 ? (any ? "ANY " : "") + count + " (" + list + ")" : list;
    }

    private static String quoted(String name) {
        return PLAIN.matcher(name).matches() ? name : '"' + name.replace("\"", "\"\"") + '"';
    }
}
