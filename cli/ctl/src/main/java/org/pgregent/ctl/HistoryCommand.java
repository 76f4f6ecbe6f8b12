package org.pgregent.ctl;

import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.stream.Stream;
import org.pgregent.ctl.client.CtlException;
import org.pgregent.ctl.client.Member;
import org.pgregent.ctl.client.MemberApi;
import org.pgregent.ctl.console.Format;
import org.pgregent.ctl.console.Listing;
import org.pgregent.ctl.console.Listing.Column;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

@Command(
        name = "history",
        description = "Show the history of failovers and switchovers:"
                + " the LSN at which each timeline ended, the reason, and the new leader.")
final class HistoryCommand extends CtlCommand {

    private static final List<Column> COLUMNS = List.of(
            Column.right("TL"),
            Column.right("LSN"),
            Column.left("Reason"),
            Column.left("Timestamp"),
            Column.left("New Leader"));

    @Parameters(paramLabel = "CLUSTER", arity = "0..1", description = CLUSTER)
    private Optional<String> cluster = Optional.empty();

    @Option(
            names = {"-f", "--format"},
            paramLabel = "FORMAT",
            description = "The output format: ${COMPLETION-CANDIDATES}")
    private Format format = Format.pretty;

    @Option(
            names = "--causes",
            description =
                    "Add a column that says why each leader change happened. The members that run pgregent are asked.")
    private boolean causes;

    @Override
    int run() throws CtlException {
        Listing listing = new Listing(
                causes
                        ? Stream.concat(COLUMNS.stream(), Stream.of(Column.left("Cause")))
                                .toList()
                        : COLUMNS);
        Map<Object, Object> byTimeline = causes ? causes() : Map.of();
        for (List<Object> line : cluster(cluster).history()) {
            Map<String, Object> row = new LinkedHashMap<>();
            for (int i = 0; i < Math.min(line.size(), COLUMNS.size()); i++) {
                row.put(COLUMNS.get(i).title(), line.get(i));
            }
            if (causes) {
                row.put("Cause", byTimeline.getOrDefault(String.valueOf(row.get("TL")), "unknown"));
            }
            listing.add(row);
        }
        terminal().println(listing.text(format, Optional.empty()));
        return 0;
    }

    /** The former leader's own account takes precedence over what the other members saw. */
    private Map<Object, Object> causes() throws CtlException {
        Map<Object, Object> byTimeline = new HashMap<>();
        for (Member member : cluster(cluster).state().leaderFirst()) {
            try {
                if (connector()
                                .api()
                                .regent(MemberSelection.api(member), "history", "timelines", MemberApi.SHORT_TIMEOUT)
                                .get("timelines")
                        instanceof Map<?, ?> seen) {
                    seen.forEach((timeline, value) -> {
                        if (value instanceof Map<?, ?> entry
                                && (Boolean.TRUE.equals(entry.get("leader")) || !byTimeline.containsKey(timeline))) {
                            byTimeline.put(timeline, entry.get("cause"));
                        }
                    });
                }
            } catch (CtlException e) {
                terminal().printError("Warning: " + e.getMessage());
            }
        }
        return byTimeline;
    }
}
