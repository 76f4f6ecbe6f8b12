package org.pgregent.pg.config;

import java.util.Arrays;
import java.util.List;
import java.util.Optional;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/** A release of PgBouncer. A distribution may have fixed its defects without changing the number. */
public record PgBouncerVersion(int major, int minor, int patch) {

    /** Older versions cannot pool prepared statements, and before 1.19 they run auth_query in each user's database. */
    public static final PgBouncerVersion OLDEST_SUPPORTED = new PgBouncerVersion(1, 21, 0);

    /** The first version that has none of the security defects in {@link #ADVISORIES}. */
    public static final PgBouncerVersion OLDEST_SAFE = new PgBouncerVersion(1, 26, 2);

    private static final Pattern NUMBER = Pattern.compile("(\\d{1,4})\\.(\\d{1,4})\\.(\\d{1,4})");

    private record Advisory(PgBouncerVersion fixedIn, String effect) {}

    /** The gravest defects that our configuration does not avoid. SECURITY.md has the whole list. */
    private static final List<Advisory> ADVISORIES = List.of(
            new Advisory(OLDEST_SAFE, "a user can run SQL as another user (CVE-2026-145683)"),
            new Advisory(
                    new PgBouncerVersion(1, 26, 0),
                    "a stranger can crash or freeze it (CVE-2026-19888, CVE-2026-6668)"));

    /** Returns the first version number in a text such as "PgBouncer 1.26.2". */
    public static Optional<PgBouncerVersion> in(String text) {
        Matcher number = NUMBER.matcher(text);
        if (!number.find()) {
            return Optional.empty();
        }
        return Optional.of(new PgBouncerVersion(
                Integer.parseInt(number.group(1)),
                Integer.parseInt(number.group(2)),
                Integer.parseInt(number.group(3))));
    }

    public boolean isBefore(PgBouncerVersion other) {
        return Arrays.compare(new int[] {major, minor, patch}, new int[] {other.major, other.minor, other.patch}) < 0;
    }

    /** Returns the name and the number, followed by the known security defects if there are any. */
    public String describe() {
        List<String> effects = ADVISORIES.stream()
                .filter(advisory -> isBefore(advisory.fixedIn()))
                .map(Advisory::effect)
                .toList();
        return "PgBouncer " + this + (effects.isEmpty() ? "" : ", in which " + String.join(", and ", effects));
    }

    @Override
    public String toString() {
        return major + "." + minor + "." + patch;
    }
}
