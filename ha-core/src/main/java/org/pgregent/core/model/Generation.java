package org.pgregent.core.model;

import java.util.Optional;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * The data with which a restore or an upgrade has replaced the cluster's data. ADR 24 explains the design.
 *
 * @param id the time of the request in milliseconds, so that a later generation has a higher one even if the DCS loses
 *     its data
 * @param version the major version of PostgreSQL
 * @param start the first checkpoint. No earlier generation with this system identifier has a later timeline
 */
public record Generation(long id, SystemId system, int version, WalEnd start) {
    private static final Pattern TEXT = Pattern.compile("(\\d{1,18}) system (\\d+) version (\\d{1,3}) timeline"
            + " ([1-9]\\d{0,8}) lsn (\\p{XDigit}{1,8}/\\p{XDigit}{1,8})");

    public static Generation of(long id, int version, PostgresView.Control control) {
        return new Generation(
                id, control.systemId(), version, new WalEnd(control.latestTimeline(), control.checkpoint()));
    }

    public static Optional<Generation> parse(String text) {
        Matcher parts = TEXT.matcher(text.strip());
        if (!parts.matches() || !SystemId.isValid(parts.group(2))) {
            return Optional.empty();
        }
        return Optional.of(new Generation(
                Long.parseLong(parts.group(1)),
                new SystemId(parts.group(2)),
                Integer.parseInt(parts.group(3)),
                new WalEnd(new Timeline(Long.parseLong(parts.group(4))), Lsn.parse(parts.group(5)))));
    }

    /**
     * Whether a data directory descends from this generation, judging only by the system identifier and the timeline in
     * its control file.
     */
    public boolean contains(PostgresView.Control control) {
        return control.systemId().equals(system) && !control.latestTimeline().isBefore(start.timeline());
    }

    @Override
    public String toString() {
        return "%s system %s version %s timeline %s lsn %s"
                .formatted(id, system, version, start.timeline(), start.position());
    }
}
