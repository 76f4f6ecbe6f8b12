package org.pgregent.core.sim;

import java.util.List;
import java.util.Locale;
import java.util.SplittableRandom;
import java.util.stream.Stream;
import org.pgregent.core.model.SyncSettings;

/**
 * The initial values of {@code synchronous_mode}, {@code synchronous_mode_strict} and {@code failsafe_mode} in a
 * simulated cluster.
 */
record Mode(SyncSettings.Mode synchronous, boolean strict, boolean failsafe) {

    static final String ANY = "";
    static final String PLAIN = "off,no-failsafe";

    /**
     * Returns a random mode, determined by the seed.
     *
     * @param wanted comma-separated constraints, such as {@code quorum,strict}; the other settings are chosen at random
     * @throws IllegalArgumentException if no mode matches
     */
    static Mode draw(long seed, String wanted) {
        SplittableRandom random = new SplittableRandom(seed * 67 + 29);
        List<String> constraints = wanted.isEmpty() ? List.of() : List.of(wanted.split(","));
        return Stream.generate(() -> draw(random))
                .limit(10_000)
                .filter(mode -> constraints.stream().allMatch(mode::matches))
                .findFirst()
                .orElseThrow(() -> new IllegalArgumentException("no mode matches '" + wanted
                        + "': combine off, on, quorum or synchronous; strict or no-strict; failsafe or no-failsafe"));
    }

    private static Mode draw(SplittableRandom random) {
        int share = random.nextInt(10);
        SyncSettings.Mode synchronous =
                share < 4 ? SyncSettings.Mode.OFF : share < 7 ? SyncSettings.Mode.ON : SyncSettings.Mode.QUORUM;
        boolean strict = synchronous != SyncSettings.Mode.OFF && random.nextInt(3) == 0;
        return new Mode(synchronous, strict, random.nextInt(3) == 0);
    }

    boolean isSynchronous() {
        return synchronous != SyncSettings.Mode.OFF;
    }

    private boolean matches(String constraint) {
        return constraint.equals("synchronous")
                ? isSynchronous()
                : List.of(toString().split(",")).contains(constraint);
    }

    /** Returns this mode in the form that {@link #draw} parses, such as {@code quorum,strict,no-failsafe}. */
    @Override
    public String toString() {
        return synchronous.name().toLowerCase(Locale.ROOT)
                + (strict ? ",strict" : ",no-strict")
                + (failsafe ? ",failsafe" : ",no-failsafe");
    }
}
