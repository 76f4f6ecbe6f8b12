package org.pgregent.ctl.console;

import java.time.Instant;
import java.util.Optional;
import org.pgregent.admin.model.RestoreTarget;
import org.pgregent.core.model.Timeline;
import org.pgregent.ctl.client.CtlException;
import picocli.CommandLine.Option;

/** The options that say what is restored from a repository. */
public final class RestoreOptions {

    @Option(
            names = "--to",
            paramLabel = "TIME",
            description = "The time to restore; local time unless a zone is given. 'latest' is the end of the archive.")
    private Optional<String> to = Optional.empty();

    @Option(names = "--set", paramLabel = "LABEL", description = "The backup to begin with, if the latest is damaged.")
    private Optional<String> set = Optional.empty();

    @Option(
            names = "--timeline",
            paramLabel = "N",
            description = "The history to follow, such as one that an earlier restore has"
                    + " discarded. Default: the one that was current at that time.")
    private Optional<Long> timeline = Optional.empty();

    @Option(
            names = "--accept-gap",
            description = "Restore as much as possible, even if the archive lacks WAL before that time.")
    private boolean acceptGap;

    public boolean hasTime() {
        return to.isPresent();
    }

    public boolean isGiven() {
        return to.isPresent() || set.isPresent() || timeline.isPresent() || acceptGap;
    }

    public RestoreTarget request(Terminal terminal) throws CtlException {
        Optional<Timeline> chosen = timeline.flatMap(Timeline::of);
        if (timeline.isPresent() && chosen.isEmpty()) {
            throw new CtlException(
                    "--timeline " + timeline.get() + " is invalid: use a number from 'regentctl backup list'");
        }
        return new RestoreTarget(time(terminal), set, timeline, acceptGap);
    }

    private Optional<Instant> time(Terminal terminal) throws CtlException {
        if (to.isEmpty() || to.get().equals("latest")) {
            return Optional.empty();
        } else if (to.get().isBlank()) {
            throw new CtlException("--to is empty: give a time, or 'latest'");
        }
        return Optional.of(ScheduleParser.parse(to.get(), terminal)
                .map(given -> given.local().toInstant(given.zone().orElseThrow()))
                .orElseGet(Instant::now));
    }
}
