package org.pgregent.ctl;

import java.time.Duration;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.HashMap;
import java.util.Map;
import java.util.Optional;
import org.pgregent.ctl.client.ClusterState;
import org.pgregent.ctl.client.CtlException;
import org.pgregent.ctl.console.AnsiColors;
import org.pgregent.ctl.console.Format;
import org.pgregent.ctl.console.MemberTable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

@Command(
        name = "watch",
        description = {
            "Show the member table continuously, followed by recent changes of role, state and membership.",
            "",
            "On a terminal, the table is redrawn in color:"
                    + " green for the leader, red for an unhealthy member, yellow for a pending"
                    + " restart. Otherwise the table is printed once, followed by one line per change."
        },
        footer = {
            "",
            "  regentctl watch                          run until Ctrl-C",
            "  regentctl watch --count 60 >> changes.log"
        })
final class WatchCommand extends CtlCommand {

    private static final int MAX_CHANGES = 10;

    @Parameters(paramLabel = "CLUSTER", arity = "0..1", description = CLUSTER)
    private Optional<String> name = Optional.empty();

    @Option(names = "--every", paramLabel = "SECONDS", description = "Seconds between updates; 1 by default.")
    private double seconds = 1;

    @Option(names = "--count", paramLabel = "N", description = "Exit after this number of updates.")
    private long maxUpdates = Long.MAX_VALUE;

    private final Deque<String> changes = new ArrayDeque<>();
    private Map<String, String> before = Map.of();

    @Override
    int run() throws CtlException {
        if (seconds <= 0) {
            throw new CtlException(
                    "--every " + seconds + " is not a valid interval: specify a positive number of seconds");
        }
        for (long count = 0; count < maxUpdates; count++) {
            if (count > 0) {
                terminal().sleep(Duration.ofMillis(Math.round(seconds * 1000)));
            }
            update(count == 0);
        }
        return 0;
    }

    /** Refreshes the display. Only the first refresh throws on failure; later ones show the error and continue. */
    private void update(boolean first) throws CtlException {
        String table;
        try {
            ClusterState state = cluster(name).state();
            table = new MemberTable(state).list(Format.pretty, false);
            compare(state);
        } catch (CtlException.Aborted aborted) {
            throw aborted;
        } catch (CtlException failure) {
            if (first) {
                throw failure;
            }
            table = failure.getMessage();
        }
        if (terminal().isInteractive()) {
            terminal().clear();
            terminal().println(terminal().now());
            terminal().println(AnsiColors.members(table));
            changes.forEach(terminal()::println);
        } else if (first) {
            terminal().println(table);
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
                    .forEach(member -> recordChange(member + " left the cluster"));
            now.entrySet().stream()
                    .filter(entry -> !entry.getValue().equals(before.get(entry.getKey())))
                    .sorted(Map.Entry.comparingByKey())
                    .forEach(entry -> recordChange(entry.getKey() + ": "
                            + Optional.ofNullable(before.get(entry.getKey())).orElse("absent") + " -> "
                            + entry.getValue()));
        }
        before = now;
    }

    private void recordChange(String change) {
        String line = terminal().now() + " " + change;
        changes.addLast(line);
        if (changes.size() > MAX_CHANGES) {
            changes.removeFirst();
        }
        if (!terminal().isInteractive()) {
            terminal().println(line);
        }
    }
}
