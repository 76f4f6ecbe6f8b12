package org.pgregent.launcher.ctl;

import java.time.Duration;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.HashMap;
import java.util.Map;
import java.util.Optional;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/** The cluster, live. */
@Command(
        name = "watch",
        description = {
            "Show the members live, and below them what has changed since the watch began: who led, who came and went.",
            "",
            "On a terminal the table stays in its place and has colours: green leads, red is not well, yellow waits for a"
                    + " restart. Elsewhere only changes are printed, one a line."
        },
        footer = {
            "",
            "  regentctl watch                          until Ctrl-C",
            "  regentctl watch --looks 60 >> changes.log"
        })
final class WatchCommand extends CtlCommand {

    private static final int KEPT = 10;

    @Parameters(paramLabel = "CLUSTER", arity = "0..1", description = CLUSTER)
    private Optional<String> name = Optional.empty();

    @Option(names = "--every", paramLabel = "SECONDS", description = "Seconds between updates; 1 by default.")
    private double seconds = 1;

    @Option(names = "--looks", paramLabel = "N", description = "End after so many looks.")
    private long looks = Long.MAX_VALUE;

    private final Deque<String> changes = new ArrayDeque<>();
    private Map<String, String> before = Map.of();

    @Override
    int run() throws CtlException {
        if (seconds <= 0) {
            throw new CtlException("--every " + seconds + " is not a valid interval: give seconds, such as 1");
        }
        for (long look = 0; look < looks; look++) {
            if (look > 0) {
                terminal().pause(Duration.ofMillis(Math.round(seconds * 1000)));
            }
            look(look == 0);
        }
        return 0;
    }

    /** The first one has to succeed; later the cluster may be in the very trouble one wants to see. */
    private void look(boolean first) throws CtlException {
        String table;
        try {
            ClusterState state = cluster(name).state();
            table = new MemberTable(state).list(Format.pretty, false);
            compare(state);
        } catch (CtlException.Aborted ended) {
            throw ended;
        } catch (CtlException silent) {
            if (first) {
                throw silent;
            }
            table = silent.getMessage();
        }
        if (terminal().isLive()) {
            terminal().clear();
            terminal().say(terminal().now());
            terminal().say(Paint.members(table));
            changes.forEach(terminal()::say);
        } else if (first) {
            terminal().say(table);
        }
    }

    private void compare(ClusterState state) {
        Map<String, String> now = new HashMap<>();
        state.members()
                .forEach(member -> now.put(
                        member.name(),
                        member.role().replace('_', ' ') + ", "
                                + member.text("state").orElse("unknown")));
        if (!before.isEmpty()) {
            before.keySet().stream()
                    .filter(member -> !now.containsKey(member))
                    .sorted()
                    .forEach(member -> tell(member + " is gone"));
            now.entrySet().stream()
                    .filter(entry -> !entry.getValue().equals(before.get(entry.getKey())))
                    .sorted(Map.Entry.comparingByKey())
                    .forEach(entry -> tell(entry.getKey() + ": "
                            + Optional.ofNullable(before.get(entry.getKey())).orElse("not there") + " -> "
                            + entry.getValue()));
        }
        before = now;
    }

    private void tell(String change) {
        String line = terminal().now() + " " + change;
        changes.addLast(line);
        if (changes.size() > KEPT) {
            changes.removeFirst();
        }
        if (!terminal().isLive()) {
            terminal().say(line);
        }
    }
}
