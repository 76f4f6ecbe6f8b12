package org.pgregent.core.model;

import java.util.Optional;

/**
 * A value of Patroni's {@code synchronous_cross_site} that pgregent cannot honor. Ignoring it would silently weaken
 * durability, so it is refused wherever an operator enters it. An agent that finds it in the DCS only warns, because
 * stopping would cause an outage.
 */
public record CrossSite(String value) {

    public static final String KEY = "synchronous_cross_site";
    public static final String SUPPORTED = "any";
    public static final String REMEDY =
            "Set it to any, and give the tag nosync to the nodes that must not confirm commits";

    public static Optional<CrossSite> unsupportedIn(DynamicConfig config) {
        Object value = config.document().get(KEY);
        if (value == null || SUPPORTED.equalsIgnoreCase(value.toString())) {
            return Optional.empty();
        }
        return Optional.of(new CrossSite(value.toString()));
    }

    /**
     * Returns the unsupported value if this configuration change introduces it. A value that was already in the DCS is
     * not reported, because it must not block other changes, such as a pause.
     */
    public static Optional<CrossSite> introducedBy(DynamicConfig before, DynamicConfig after) {
        Optional<CrossSite> found = unsupportedIn(after);
        return found.equals(unsupportedIn(before)) ? Optional.empty() : found;
    }

    public String problem() {
        return KEY + " is '" + value + "', but pgregent chooses synchronous standbys regardless of their site";
    }

    public String problemAndRemedy() {
        return problem() + ". " + REMEDY + ".";
    }
}
