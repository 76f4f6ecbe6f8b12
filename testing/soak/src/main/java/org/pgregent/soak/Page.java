package org.pgregent.soak;

import java.util.List;
import java.util.LongSummaryStatistics;
import java.util.function.Function;
import java.util.stream.Collectors;
import org.pgregent.soak.check.Growth;
import org.pgregent.soak.fault.Fault;
import org.pgregent.soak.operation.OperationType;

/** The report of a soak: one HTML page that needs no other file. */
record Page(Soak soak, long seed, String verdict) {

    private static final String TEMPLATE = """
            <!DOCTYPE html>
            <html lang="en"><meta charset="utf-8"><title>pgregent soak %1$d</title>
            <style>
              body { font: 14px system-ui, sans-serif; margin: 2em; }
              pre { white-space: pre-wrap; overflow-wrap: anywhere; background: #f3f3f3; padding: 1em; }
              table { border-collapse: collapse; display: inline-table; margin: 0 3em 2em 0; }
              td, th { border-bottom: 1px solid #ddd; padding: 3px 12px; text-align: left; }
              svg text { font-size: 11px; }
              .completed, .primary, .ok { fill: #5cb270; }
              .interrupted, .degraded { fill: #f0b840; }
              .failed, .down, .fault { fill: #d9534f; }
              .standby, .latency { fill: #6fa3dc; }
              .skipped, .unavailable, .grid { fill: #ddd; }
            </style>
            <h1>pgregent soak, seed %1$d</h1>
            <pre><b>%2$s</b>\n\n%3$s</pre>
            <p>A primary is green, a standby blue, and a server that does not answer gray. Health is green for OK, yellow for
            DEGRADED and red for DOWN. Point at a bar for details. Times are UTC, as in <a href="commands.log">commands.log</a>.
            %4$s
            <h2>Steps</h2>%5$s
            <h2>Totals</h2>%6$s
            </html>
            """;

    static String repetition(List<StepResult> results) {
        if (results.isEmpty()) {
            return "bin/soak --minutes 0";
        }
        return results.stream()
                .map(result -> result.step().toString())
                .collect(Collectors.joining(",", "bin/soak --steps ", ""));
    }

    static String escaped(Object text) {
        return text.toString().replace("&", "&amp;").replace("<", "&lt;");
    }

    String html() {
        List<StepResult> results = soak.results();
        if (results.isEmpty()) {
            return TEMPLATE.formatted(seed, escaped(verdict), repetition(results), "", "", "");
        }
        Timeline timeline = new Timeline(soak.cluster(), results);
        return TEMPLATE.formatted(
                seed,
                escaped(verdict),
                repetition(results),
                timeline.svg(),
                steps(results, timeline),
                operations(results) + faults(results) + resources());
    }

    private static String steps(List<StepResult> results, Timeline timeline) {
        return table(
                List.of("No.", "Time", "Step", "Outcome", "Seconds", "Longest wait of the application, s", "Remarks"),
                results,
                result -> List.of(
                        results.indexOf(result) + 1,
                        Timeline.clock(result.period().from()),
                        result.step(),
                        Step.label(result.outcome()),
                        result.period().length().toSeconds(),
                        Timeline.seconds(timeline.longestWait(result.period())),
                        result.remarks()));
    }

    private static String operations(List<StepResult> results) {
        return table(
                List.of("Operation", "Completed"),
                List.of(OperationType.values()),
                type -> List.of(
                        Step.label(type),
                        results.stream()
                                .filter(result -> result.hasCompleted(type))
                                .count()));
    }

    private static String faults(List<StepResult> results) {
        return table(
                List.of("Fault", "Survived"),
                List.of(Fault.values()),
                fault -> List.of(
                        Step.label(fault),
                        results.stream()
                                .filter(result -> result.hasSurvived(fault))
                                .count()));
    }

    private String resources() {
        return table(List.of("An agent after a step", "Least", "Most"), List.of(Growth.Resource.values()), resource -> {
            LongSummaryStatistics values = soak.growth().summary(resource);
            return List.of(resource.title, values.getMin(), values.getMax());
        });
    }

    private static <T> String table(List<String> headings, List<T> rows, Function<T, List<Object>> cells) {
        StringBuilder html = new StringBuilder("<table><tr><th>" + String.join("<th>", headings));
        for (T row : rows) {
            html.append("\n<tr>");
            cells.apply(row).forEach(cell -> html.append("<td>").append(escaped(cell)));
        }
        return html + "</table>\n";
    }
}
