package org.pgregent.launcher.ctl;

import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.pgregent.launcher.ctl.client.CtlException;
import org.pgregent.launcher.ctl.console.Format;
import org.pgregent.launcher.ctl.console.Listing;
import org.pgregent.launcher.ctl.console.Listing.Column;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

@Command(
        name = "history",
        description =
                "Show the history of failovers and switchovers: the LSN at which each timeline ended, the reason, and the new leader.")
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

    @Override
    int run() throws CtlException {
        Listing listing = new Listing(COLUMNS);
        for (List<Object> line : cluster(cluster).history()) {
            Map<String, Object> row = new LinkedHashMap<>();
            for (int i = 0; i < Math.min(line.size(), COLUMNS.size()); i++) {
                row.put(COLUMNS.get(i).title(), line.get(i));
            }
            listing.add(row);
        }
        terminal().println(listing.text(format, Optional.empty()));
        return 0;
    }
}
